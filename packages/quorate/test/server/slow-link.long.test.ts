// A transfer on a slow link takes longer than a client waits for one attempt. It must still cross the link only once.
import { once } from 'node:events'
import { connect as connectSocket, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { connectStore as connectWithParts, serveStores } from '@quorate/cluster'
import { systemClock } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { TestContext } from 'vitest'
import { QuorateError, connect, connectStore, defineStore, openStore } from '../../src/index.ts'
import type { ClientOf, KvClient, Store } from '../../src/index.ts'

const TICK_MS = 20
const BYTES_PER_TICK = 2_000
/** Five seconds on the link. */
const TEXT = 'x'.repeat(500_000)
const LONG = { timeoutMs: 60_000 }

const notes = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: { set: (note, text: string) => (note.text = text).length },
  queries: { text: (note) => note.text },
})

let store: Store
beforeAll(async () => {
  store = await openStore({ storage: memoryStorage(), shards: 1, stores: [notes], clients: 0 })
  await store.use(notes).key('large').set(TEXT)
  await store.kv.put('large', TEXT)
})
afterAll(() => store.close())

interface SlowLink {
  readonly address: string
  /** How often the bytes that have entered the link would hold `TEXT`. */
  copies(): number
}

/** A proxy that accepts all bytes at once, like a buffer in the network, and passes them on slowly. */
async function slowLink(
  { onTestFinished }: TestContext,
  hostPort: number = Number(new URL(store.clientAddress!).port),
): Promise<SlowLink> {
  const queues = new Map<Socket, Buffer>()
  let bytes = 0
  const forward = (from: Socket, to: Socket): void => {
    queues.set(to, Buffer.alloc(0))
    from.on('error', () => {}).on('close', () => to.destroy())
    from.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      queues.set(to, Buffer.concat([queues.get(to)!, chunk]))
    })
  }
  const server = createServer({ noDelay: true }, (near) => {
    const far = connectSocket(hostPort, '127.0.0.1')
    forward(near, far.setNoDelay())
    forward(far, near)
  })
  const ticks = setInterval(() => {
    for (const [to, queued] of queues) {
      if (queued.length > 0) to.write(queued.subarray(0, BYTES_PER_TICK))
      queues.set(to, queued.subarray(BYTES_PER_TICK))
    }
  }, TICK_MS)
  onTestFinished(() => {
    clearInterval(ticks)
    for (const socket of queues.keys()) socket.destroy()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return { address: `ws://127.0.0.1:${port}`, copies: () => Math.round(bytes / TEXT.length) }
}

/** Each transfers `TEXT`, and resolves with its length. */
type Transfer<Client> = Readonly<Record<string, (client: Client) => Promise<number | undefined>>>

const OF_STORE: Transfer<ClientOf<typeof notes>> = {
  command: (client) => client.key('written', LONG).set(TEXT),
  query: async (client) => (await client.key('large', LONG).text()).length,
  async subscription(client) {
    for await (const text of client.watch.key('large', LONG).text()) return text.length
    return undefined
  },
}
const OF_KEYS: Transfer<KvClient> = {
  async put(kv) {
    await kv.put('written', TEXT, LONG)
    return (await store.kv.get('written'))?.value.length
  },
  get: async (kv) => (await kv.get('large', LONG))?.value.length,
}

test.concurrent.for(Object.keys({ ...OF_STORE, ...OF_KEYS }))(
  'a large %s crosses a slow link with two addresses once',
  async (name, context) => {
    const links = [await slowLink(context), await slowLink(context)]
    const addresses = links.map(({ address }) => address)
    const [client, kv] = await Promise.all([connectStore(notes, addresses), connect(addresses)])
    context.onTestFinished(async () => void (await Promise.all([client.close(), kv.close()])))
    expect(await (OF_STORE[name]?.(client) ?? OF_KEYS[name]!(kv))).toBe(TEXT.length)
    expect(links[0]!.copies() + links[1]!.copies()).toBe(1)
  },
)

test.concurrent('a large query crosses a slow link once, although the client pauses while it sends', async (context) => {
  const link = await slowLink(context)
  const system = systemClock()
  let isSending = false
  // The connection sets its timer for the first attempt later than the call does.
  const setTimer: typeof system.setTimer = (delayMs, callback) => {
    if (isSending) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    return system.setTimer(delayMs, callback)
  }
  const client = await connectWithParts(notes, [`${link.address}/stores`], {
    clock: { ...system, setTimer },
    dialer: webSocketDialer(),
  })
  context.onTestFinished(() => client.close())
  isSending = true
  const text = client.key('large', LONG).text()
  setImmediate(() => (isSending = false))
  expect(await text).toHaveLength(TEXT.length)
  expect(link.copies()).toBe(1)
})

test.concurrent('a client leaves a host that refuses its slow upload', async (context) => {
  let [chosen, refusing, refusals] = [-1, -1, 0]
  const addresses = [0, 1].map(async (at) => {
    const listener = webSocketListener({ host: '127.0.0.1', port: 0, path: '/stores' })
    const allow = ({ operation }: { operation: string }): true => {
      if (operation !== 'command' || (chosen = at) !== refusing) return true
      throw new QuorateError('UNAVAILABLE', `refusal ${++refusals}`)
    }
    const stores = [store.use(notes)]
    const server = await serveStores({ cluster: store.kv.cluster, stores, listener, allow })
    context.onTestFinished(() => server.close())
    return (await slowLink(context, listener.port)).address
  })
  const client = await connectStore(notes, await Promise.all(addresses))
  context.onTestFinished(() => client.close())
  await client.key('refused', LONG).set(TEXT.slice(0, 10_000))
  await client.key('refused', LONG).set('')
  refusing = chosen
  expect(await client.key('refused').set(TEXT.slice(0, 50_000))).toBe(50_000)
  expect(refusals).toBe(1)
})

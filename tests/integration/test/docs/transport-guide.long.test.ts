// Runs the code of the transport guide: its conformance tests, and a store of three hosts over its TCP transport.
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Store } from 'quorate'
import { expect, it } from 'vitest'
import { freePort } from '../support/processes.ts'

const port = await freePort([1, 2])
const guide = await readFile(
  new URL('../../../../docs/extend/transport.md', import.meta.url),
  'utf8',
)
const code = Array.from(guide.matchAll(/^```ts\b.*\n([\s\S]*?)^```$/gm), ([, block]) => block)
  .join('\n')
  .replace("'node:test'", "'vitest'")
  .replace('FIRST_PORT = 7001', `FIRST_PORT = ${port}`)
const file = fileURLToPath(new URL('./.transport-guide.ts', import.meta.url))
await writeFile(file, code)
// The import registers the conformance tests.
const { openHost } = (await import(/* @vite-ignore */ file).finally(() => rmSync(file))) as {
  openHost: (id: string, peers: object, data: string) => Promise<Store>
}

it('three hosts replicate over TCP through malformed input and a restart', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-tcp-'))
  const peers = Object.fromEntries(
    ['a', 'b', 'c'].map((id, at) => [id, `tcp://127.0.0.1:${port + at}`]),
  )
  const open = (id: string): Promise<Store> => openHost(id, peers, data)
  const stores = await Promise.all([open('a'), open('b'), open('c')])
  const [value, within] = ['v'.repeat(500_000), { timeoutMs: 120_000 }]
  try {
    await stores[0].kv.put('key', 'first', within)
    for (const input of ['GET / HTTP/1.1\r\n', '\0\0\0\u0004null']) {
      const socket = connect(port, '127.0.0.1').resume()
      socket.write(input)
      await once(socket, 'close')
    }
    await stores[0].close()
    await stores[1].kv.put('key', value, within)
    stores[0] = await open('a')
    await stores[1].close()
    expect((await stores[0].kv.get('key', within))?.text()).toBe(value)
  } finally {
    await Promise.all(stores.map((store) => store.close()))
    await rm(data, { recursive: true })
  }
})

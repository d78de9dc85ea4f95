// The process of one system's callers. It times their calls, and checks every counter against the acknowledged commands.
import assert from 'node:assert/strict'
import { Agent, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { createRandom } from '@quorate/core'
import type * as Quorate from 'quorate'

const CALLERS = 64
const HOT_RECORDS = 100
const BODY_LENGTH = 380
const START_MS_MAX = 120_000

interface Load {
  readonly isCommand: boolean
  readonly callers: number
  /** The number of records that are called. Default: all. */
  readonly records?: number
  /** Whether the callers share one connection. */
  readonly isShared?: true
}

export const LOADS = {
  commands: { isCommand: true, callers: CALLERS },
  'hot-commands': { isCommand: true, callers: CALLERS, records: HOT_RECORDS },
  'shared-commands': { isCommand: true, callers: CALLERS, isShared: true },
  'one-command': { isCommand: true, callers: 1 },
  'one-hot-command': { isCommand: true, callers: 1, records: 1 },
  queries: { isCommand: false, callers: CALLERS },
  'hot-queries': { isCommand: false, callers: CALLERS, records: HOT_RECORDS },
  'one-query': { isCommand: false, callers: 1 },
} as const satisfies Record<string, Load>

export type LoadName = keyof typeof LOADS

/** How callers reach a system. */
export interface Endpoints {
  readonly protocol: 'quorate' | 'quorate-http' | 'http'
  readonly ports: readonly number[]
  /** The URL of the module with `connectStore`. */
  readonly library?: string
}

export interface Target extends Endpoints {
  readonly records: number
  readonly seed: number
}

/** One connection. */
interface Client {
  call(key: string, name: 'fill' | 'touch' | 'read', ...args: unknown[]): Promise<unknown>
  close(): unknown
}

type Untyped = Record<string, (...args: unknown[]) => Promise<unknown>>

/** Posts JSON, and resolves with the JSON of the response. */
export function post(url: string, body: unknown, agent?: Agent): Promise<unknown> {
  const json = body === undefined ? '' : JSON.stringify(body)
  const headers = {
    'content-length': json.length,
    ...(json && { 'content-type': 'application/json' }),
  }
  return new Promise((resolve, reject) => {
    const sent = request(url, { method: 'POST', agent, headers }, (response) => {
      const parse = (received: string): unknown => {
        assert(response.statusCode! < 300, `${url}: ${response.statusCode} ${received}`)
        return received && JSON.parse(received)
      }
      text(response).then(parse).then(resolve, reject)
    })
    sent.on('error', reject).end(json)
  })
}

/** Repeats a request until a starting system serves it. */
export async function onceStarted<T>(attempt: () => Promise<T>): Promise<T> {
  for (const untilMs = performance.now() + START_MS_MAX; ; await sleep(20)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > untilMs) throw error
    }
  }
}

async function connect({ protocol, ports, library }: Endpoints, number: number): Promise<Client> {
  if (protocol === 'quorate') {
    const { connectStore } = (await import(library!)) as typeof Quorate
    const addresses = ports.map((port) => `ws://127.0.0.1:${port}/client`)
    // A short timeout, so that a restart is not timed with the backoff of a client.
    const store = await connectStore('records', addresses, { timeoutMs: 250 })
    return {
      call: (key, name, ...args) => (store.key(key) as unknown as Untyped)[name]!(...args),
      close: () => store.close(),
    }
  }
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  const origin = `http://127.0.0.1:${ports[number % ports.length]}`
  return {
    async call(key, name, ...args) {
      if (protocol === 'http') return post(`${origin}/records/${key}/${name}`, args[0], agent)
      const response = await post(`${origin}/v1/stores/records/${name}?key=${key}`, args, agent)
      return (response as { readonly value: unknown }).value
    },
    close: () => agent.destroy(),
  }
}

/** A failed call ends the run, so each counter must equal its acknowledged commands exactly. */
export class Callers {
  readonly #target: Target
  readonly #random: ReturnType<typeof createRandom>
  readonly #clients: Client[] = []
  readonly #acknowledged: Float64Array
  /** The sum of the counts that the commands of each record have returned. */
  readonly #sums: Float64Array

  constructor(target: Target) {
    this.#target = target
    this.#random = createRandom(target.seed)
    this.#acknowledged = new Float64Array(target.records)
    this.#sums = new Float64Array(target.records)
  }

  /** Creates records of about 600 bytes. */
  fill(): Promise<void> {
    return this.#forEachRecord((client, at) => {
      const [title, owner, body] = [this.#text(60), this.#text(24), this.#text(BODY_LENGTH)]
      const tags = Array.from({ length: 5 }, () => this.#text(10))
      const fields = { count: 0, status: 'new', title, owner, tags, body }
      return onceStarted(() => client.call(`k${at}`, 'fill', fields))
    })
  }

  async slice(
    name: LoadName,
    seconds: number,
  ): Promise<Record<'calls' | 'perSecond' | 'p50Ms' | 'p99Ms', number>> {
    const { isCommand, callers, records = this.#target.records, isShared }: Load = LOADS[name]
    const clients = await this.#connected(isShared ? 1 : callers)
    const times: number[] = []
    const beganMs = performance.now()
    const loop = async (_: unknown, caller: number): Promise<void> => {
      const client = clients[caller % clients.length]!
      for (let atMs; (atMs = performance.now()) < beganMs + 1_000 * seconds;) {
        const at = this.#random.below(records)
        await (isCommand ? this.#touch(client, at) : this.#read(client, at))
        times.push(performance.now() - atMs)
      }
    }
    await Promise.all(Array.from({ length: callers }, loop))
    const perSecond = (1_000 * times.length) / (performance.now() - beganMs)
    const sorted = Float64Array.from(times).sort()
    const percentile = (share: number): number => sorted[Math.floor(share * sorted.length)]!
    return { calls: times.length, perSecond, p50Ms: percentile(0.5), p99Ms: percentile(0.99) }
  }

  async disconnect(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(async (client) => client.close()))
  }

  /** Resolves with the first response of a system that is starting. */
  async firstResponse(): Promise<void> {
    const [client] = await this.#connected(1)
    await onceStarted(() => this.#read(client!, 0))
  }

  async verify(): Promise<{ readonly verifiedCommands: number }> {
    await this.#forEachRecord(async (client, at) => {
      const expected = this.#acknowledged[at]!
      const count = await onceStarted(() => this.#read(client, at))
      assert.equal(count, expected, `the counter of record ${at}`)
      assert.equal(this.#sums[at], (expected * (expected + 1)) / 2, `the responses of record ${at}`)
    })
    return { verifiedCommands: this.#acknowledged.reduce((sum, count) => sum + count) }
  }

  async #touch(client: Client, at: number): Promise<void> {
    const count = await client.call(`k${at}`, 'touch', `s${this.#random.below(1e7)}`)
    this.#acknowledged[at]!++
    this.#sums[at]! += count as number
  }

  async #read(client: Client, at: number): Promise<number> {
    const countMin = this.#acknowledged[at]!
    const { count, body } = (await client.call(`k${at}`, 'read')) as { count: number; body: string }
    assert(count >= countMin && body.length === BODY_LENGTH, 'a query has returned an old record')
    return count
  }

  async #connected(count: number): Promise<readonly Client[]> {
    while (this.#clients.length < count)
      this.#clients.push(await onceStarted(() => connect(this.#target, this.#clients.length)))
    return this.#clients.slice(0, count)
  }

  async #forEachRecord(work: (client: Client, at: number) => Promise<unknown>): Promise<void> {
    let next = 0
    const loop = async (client: Client): Promise<void> => {
      while (next < this.#target.records) await work(client, next++)
    }
    await Promise.all((await this.#connected(CALLERS)).map(loop))
  }

  #text(length: number): string {
    return String.fromCharCode(...Array.from({ length }, () => 97 + this.#random.below(26)))
  }
}

/** Follows the orders of the parent process. An error ends this process. */
export function runCallers(target: Target): void {
  const callers = new Callers(target) as unknown as Untyped
  process.on('disconnect', () => process.exit())
  process.on('message', ([name, args]: [string, unknown[]]) => {
    callers[name]!(...args).then(
      (result) => process.send!(result ?? {}),
      (error: unknown) => {
        console.error(error)
        process.exit(1)
      },
    )
  })
}

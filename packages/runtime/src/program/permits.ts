// Lets one host at a time block in a slow function, across all groups. Otherwise a query of all shards, or a nightly timer
// in each, would block all of their leaders together.
//
// A host asks its connected peers, and proceeds unless one objects. A peer that has agreed objects to every other run until
// it learns how this one has ended, so it speaks for the blocked host. Permits protect only availability. They are therefore
// kept in memory, and a peer that is silent or runs release 0.3.0 counts as agreeing.
import { crc32c, decodeUtf8, encodeUtf8, sleep } from '@quorate/core'
import type { GroupId, NodeId, Random } from '@quorate/core'
import type { Host } from '../api/host.ts'
import { Recent } from '../time/recent.ts'
import { ignore } from '../time/waiting.ts'
import { parse } from './messages.ts'
import { GRACE_MS, SHORT_LIMIT_MS, runWithin } from './time-limits.ts'

const SERVICE = 'slow-functions'
const ASK_MS = 1_000
/** After a function has blocked the host, heartbeats and other hosts get this long. */
const REST_MS = 100
/** For this long, a function that has not finished gets no further permit. */
const BAN_MS = 300_000
/** For this long, it does not even get the short limit in its group, because the calls are probably retries. */
const RETRIES_MS = 10_000

/** Why a function has not finished: it has reached its limit, or its host has failed. */
export type Unfinished = 'stopped' | 'interrupted'
type Ending = Unfinished | 'finished'

/** What a permit is for. */
export interface SlowRun {
  readonly group: GroupId
  readonly limitMs: number
  /** Identifies a query or migration in all groups. Commands need none, because the log has their outcome. */
  readonly key?: string
  /** Whether the function may run again after the failure of its host. */
  readonly survivesCrash?: boolean
}

interface Permit extends SlowRun {
  readonly id: string
  readonly host: NodeId
}

type Message = { readonly ask: Permit } | { readonly endingOf: string }

/** By the clock of a host, which wrappers of the host share. */
const instances = new WeakMap<object, Permits>()

/** All programs of a host share one instance, which lasts as long as the host. */
export function permitsOf(host: Host): Permits {
  const permits = instances.get(host.clock) ?? new Permits(host)
  instances.set(host.clock, permits)
  return permits
}

/** A short key for a text of any length. */
export function keyOf(text: string): string {
  return `${text.length}-${crc32c(encodeUtf8(text))}`
}

export class Permits {
  /** Set after a stop at the short limit. Start no function meanwhile, or several stops would add up to an election timeout. */
  resting: Promise<void> | undefined
  /** The permit that this host holds, asks for, or has agreed to. */
  current: Permit | undefined
  /** The functions that have just failed to finish, by `GROUP/KEY`. */
  readonly justFailed: Recent<Unfinished>
  readonly #host: Host
  readonly #random: Random
  readonly #banned: Recent<Unfinished>
  /** Of this host's own permits, by id. */
  readonly #endings: Recent<Promise<Ending>>
  #notBeforeMs = -Infinity

  constructor(host: Host) {
    this.#host = host
    this.#random = host.random.fork(`${SERVICE}/${host.id}`)
    this.justFailed = new Recent(host.clock, RETRIES_MS)
    this.#banned = new Recent(host.clock, BAN_MS)
    this.#endings = new Recent(host.clock, Infinity)
    host.serve(SERVICE, async (request) => encodeUtf8(await this.#answer(parse(request))))
  }

  /** Whether it is worth asking for a permit. */
  get seemsFree(): boolean {
    return this.current === undefined && this.#host.clock.now() >= this.#notBeforeMs
  }

  /** Runs `work` under the short limit, which needs no permit, and returns whether it has finished. */
  runBriefly(longLimitMs: number, work: () => void): boolean {
    const { clock } = this.#host
    if (runWithin(clock, longLimitMs === Infinity ? Infinity : SHORT_LIMIT_MS, work)) return true
    this.resting ??= sleep(clock, REST_MS).then(() => (this.resting = undefined))
    return false
  }

  /**
   * Calls `work` with a permit. Without one, resolves with `busy`, or with the ending of an earlier run of the same key.
   *
   * @param work - resolves with `false` if the function was stopped
   */
  async run(run: SlowRun, work: () => Promise<boolean>): Promise<Ending | 'busy'> {
    const { clock, id: host } = this.#host
    const objection = this.#objectionTo(run)
    if (objection !== undefined || !this.seemsFree) return objection ?? 'busy'
    const permit = { ...run, host, id: `${clock.wallNow()}/${this.#random.uint32()}` }
    let ending: Ending = 'finished'
    let announce: (ending: Ending) => void = ignore
    this.current = permit
    this.#endings.set(permit.id, new Promise((resolve) => (announce = resolve)))
    try {
      const peers = this.#host.reachablePeers?.() ?? []
      const replies = await Promise.all(peers.map((peer) => this.#send(peer, { ask: permit })))
      const refusal = replies.find((reply) => reply !== undefined && reply !== 'agreed')
      if (refusal !== undefined) return refusal as Unfinished | 'busy'
      if (!(await work())) ending = 'stopped'
      return ending
    } finally {
      this.#end(permit, ending)
      announce(ending)
      // Random, because hosts that ask at the same moment refuse each other.
      this.#notBeforeMs = clock.now() + REST_MS + this.#random.below(REST_MS)
    }
  }

  #objectionTo({ key = '' }: SlowRun): Unfinished | 'busy' | undefined {
    return this.#banned.get(key) ?? (this.current === undefined ? undefined : 'busy')
  }

  async #answer(message: Message): Promise<string> {
    // A host that does not know its own permit has restarted.
    if ('endingOf' in message) return this.#endings.get(message.endingOf) ?? 'interrupted'
    const objection = this.#objectionTo(message.ask)
    if (objection !== undefined) return objection
    this.current = message.ask
    this.#awaitEnding(message.ask).then((ending) => this.#end(message.ask, ending), ignore)
    return 'agreed'
  }

  /** The peers ask repeatedly, since a blocked host loses its connections, and a single notice would be lost with them. */
  async #awaitEnding({ host, id, limitMs }: Permit): Promise<Ending> {
    const { clock } = this.#host
    const untilMs = clock.now() + limitMs + GRACE_MS
    while (clock.now() < untilMs && this.#host.status === 'open') {
      const ending = await this.#send(host, { endingOf: id })
      if (ending !== undefined) return ending as Ending
      await sleep(clock, REST_MS)
    }
    return 'interrupted'
  }

  #end({ key, group, survivesCrash }: Permit, ending: Ending): void {
    this.current = undefined
    if (key === undefined || ending === 'finished') return
    if (ending === 'interrupted' && survivesCrash === true) return
    this.#banned.set(key, ending)
    this.justFailed.set(`${group}/${key}`, ending)
  }

  #send(to: NodeId, message: Message): Promise<string | undefined> {
    return this.#host
      .call(to, SERVICE, encodeUtf8(JSON.stringify(message)), { timeoutMs: ASK_MS })
      .then(decodeUtf8, () => undefined)
  }
}

// Injects the faults of a schedule into real processes and links, and heals each one.
import type { Random } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import { consensusText } from '../../membership/consensus.ts'
import { tellOfLeaving } from '../../membership/join.ts'
import { replicasLeft } from '../../membership/overview.ts'
import type { ChaosHosts } from './hosts.ts'
import type { LinkDelay, LinkProxy } from './proxy.ts'
import { NO_DELAY } from './proxy.ts'
import { nextShardCount, reshard } from './reshard.ts'
import type { FaultKind, PlannedFault, Track } from './schedule.ts'
import { schedule, shuffled } from './schedule.ts'
import { retry, wait } from './wait.ts'

/** A fault that was injected; times count from the start of the run. */
export interface InjectedFault {
  readonly track: Track
  readonly kind: FaultKind
  readonly description: string
  readonly startMs: number
  endMs?: number
}

/** What faults act on. */
export interface NemesisContext {
  readonly hosts: ChaosHosts
  readonly proxy: LinkProxy
  readonly admin: KvClient['admin']
  readonly observer: Pick<KvClient, 'status'>
  readonly faults: readonly FaultKind[]
  /** The number of hash shards once the last planned reshard is complete; 0 for ranged shards. */
  shards: number
  readonly random: Random
  /** Aborted when the faults have to heal. */
  readonly stop: AbortSignal
  /** Aborted when healing has taken too long. */
  readonly giveUp: AbortSignal
  now(): number
  onFault(fault: InjectedFault): void
}

interface Injection {
  readonly description: string
  /** Resolves when the fault has healed. */
  run(): Promise<void>
}

/** Runs the faults of a track until `stop`; rejects if one cannot be healed. */
export async function runTrack(track: Track, context: NemesisContext): Promise<void> {
  for (const planned of schedule(track, context.faults, context.random)) {
    await wait(planned.afterMs, context.stop)
    if (context.stop.aborted) return
    const { description, run } = injectionOf(planned, context)
    const fault: InjectedFault = { track, kind: planned.kind, description, startMs: context.now() }
    context.onFault(fault)
    await run().catch((cause: unknown) => {
      throw new Error(`${description}: ${(cause as Error).message}`, { cause })
    })
    fault.endMs = context.now()
  }
}

function injectionOf(
  { kind, durationMs, random }: PlannedFault,
  context: NemesisContext,
): Injection {
  const { hosts, proxy, stop, giveUp } = context
  const [host = '', other = ''] = shuffled(hosts.members, random)
  const during = (description: string, begin: () => unknown, heal: () => unknown): Injection => ({
    description,
    async run() {
      await begin()
      await wait(durationMs, stop)
      await heal()
    },
  })
  const kill = (ids: readonly string[]): Injection =>
    during(
      `kill ${ids.join(', ')}`,
      () => Promise.all(ids.map((id) => hosts.kill(id))),
      () => Promise.all(ids.map((id) => retry(() => hosts.start(id), giveUp))),
    )
  const links = (
    description: string,
    hit: (ends: string[]) => boolean,
    ms = Infinity,
  ): Injection => {
    const delay: LinkDelay = (...ends) => (hit(ends) ? ms : 0)
    return during(
      description,
      () => proxy.setDelay(delay),
      () => proxy.setDelay(NO_DELAY),
    )
  }
  switch (kind) {
    case 'kill':
      return kill([host])
    case 'kill-all':
      return kill([...hosts.members])
    case 'pause':
      return during(
        `pause ${host}`,
        () => hosts.signal(host, 'SIGSTOP'),
        () => hosts.signal(host, 'SIGCONT'),
      )
    case 'isolate':
      return links(`isolate ${host}`, (ends) => ends.includes(host))
    case 'cut':
      return links(
        `cut the link between ${host} and ${other}`,
        (ends) => ends.includes(host) && ends.includes(other),
      )
    case 'one-way':
      return random.below(2) === 0
        ? links(`block what ${host} sends`, ([from]) => from === host)
        : links(`block what ${host} receives`, ([, to]) => to === host)
    case 'slow': {
      const ms = 50 + random.below(600)
      return links(`delay the links of ${host} by ${ms} ms`, (ends) => ends.includes(host), ms)
    }
    case 'swap':
      return { description: 'swap the consensus algorithm', run: () => swap(context) }
    case 'reshard': {
      const shards = nextShardCount(context.shards, random)
      const description = `reshard the keys from ${context.shards} to ${shards} shards`
      context.shards = shards
      return { description, run: () => reshard(context.admin, shards, giveUp) }
    }
    case 'replace': {
      const joining = hosts.add()
      return {
        description: `replace ${host} with ${joining}`,
        run: () => replace(host, joining, context),
      }
    }
  }
}

/** The steps of an operator: join, drain, leave. Each is repeated while other faults prevent it. */
async function replace(
  leaving: string,
  joining: string,
  { hosts, admin, giveUp }: NemesisContext,
): Promise<void> {
  await retry(() => hosts.start(joining), giveUp)
  hosts.members.add(joining)
  const call = { timeoutMs: 3_000 }
  await retry(() => admin.drain(leaving, call), giveUp)
  await retry(async () => {
    const placement = await admin.placement(call)
    const left = replicasLeft(placement, leaving)
    if (left > 0) throw new QuorateError('UNAVAILABLE', `${leaving} still has ${left} replicas`)
    if (placement.hosts[leaving] !== undefined) await admin.leave(leaving, call)
    // Before the others announce it: a host that knows that it has left refuses to start.
    await hosts.remove(leaving)
    if (await tellOfLeaving(hosts.addresses, leaving)) return
    throw new QuorateError('UNAVAILABLE', `no host has confirmed that ${leaving} has left`)
  }, giveUp)
}

/** Changes all groups from Raft to Paxos or back, as `quorate consensus --wait` does. */
async function swap({ admin, observer, giveUp }: NemesisContext): Promise<void> {
  const call = { timeoutMs: 3_000 }
  const settled = async (): Promise<string> => {
    const { consensus: wanted } = await admin.placement(call)
    const { consensus: now } = await observer.status(call)
    if (now?.pending === 0 && now.algorithm === (wanted ?? now.algorithm)) return now.algorithm
    throw new QuorateError('UNAVAILABLE', `consensus is ${now ? consensusText(now) : 'unknown'}`)
  }
  const next = (await retry(settled, giveUp)) === 'raft' ? 'paxos' : 'raft'
  await retry(async () => {
    await admin.setConsensus(next, call).catch((cause: unknown) => {
      // The first change is refused while another fault keeps a host down.
      if (!isQuorateError(cause, 'NOT_SUPPORTED')) throw cause
      throw new QuorateError('UNAVAILABLE', cause.message, { cause })
    })
  }, giveUp)
  await retry(settled, giveUp)
}

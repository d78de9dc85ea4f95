// Answers the requests of operators and other hosts about sets and services.
import { QuorateError } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { VerifyResult } from '../api/status.ts'
import { askJson } from '../hosts/placed-store.ts'
import { encodeChange } from '../map/map-machine.ts'
import { isWholeSetChange } from '../map/set-changes.ts'
import { shardName } from '../map/shards.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { KindRequest, PlacementRequest, SetRequest } from '../protocol/admin.ts'
import { healthFacts } from '../sets/host-status.ts'
import type { HostFacts } from '../sets/host-status.ts'
import { askKind, runsNowhere, setReport } from '../sets/status.ts'
import type { SetReport } from '../sets/status.ts'
import type { ConsensusChanger } from './consensus-changer.ts'
import type { ReconcilerContext } from './context.ts'
import { changeGroup, groupView, notLeader } from './group-leader.ts'
import { localOperations } from './local-operations.ts'
import type { MapFollower } from './map-follower.ts'
import type { MapReplica } from './map-replica.ts'
import { ReconnectWait } from './reconnect-wait.ts'
import { jobReport } from './replica-progress.ts'

/** The share of a request's time that a forwarded request gets, so that its failure can still be reported. */
const FORWARDED_SHARE = 0.9

/** The requests about sets on one host. */
export class SetRequests {
  readonly #context: ReconcilerContext
  readonly #follower: MapFollower
  readonly #mapReplica: MapReplica
  readonly #changer: ConsensusChanger
  readonly #reconnects: ReconnectWait

  constructor(
    context: ReconcilerContext,
    follower: MapFollower,
    mapReplica: MapReplica,
    changer: ConsensusChanger,
  ) {
    this.#context = context
    this.#follower = follower
    this.#mapReplica = mapReplica
    this.#changer = changer
    this.#reconnects = new ReconnectWait(context.store)
  }

  async answer(request: SetRequest, timeoutMs: number): Promise<Uint8Array> {
    switch (request.op) {
      case 'set-change':
        return this.#propose(request, timeoutMs)
      case 'forget':
        return this.#forget(request.name, timeoutMs)
      case 'verify':
        return encodeAnswerJson(await this.#verify({ ...request, op: 'kind-verify' }, timeoutMs))
      case 'report-progress':
        this.#context.sets.operations.report(request.work)
        return encodeAnswerJson(true)
      case 'set-report':
        return encodeAnswerJson({
          ...setReport(
            this.#context.sets,
            this.#mapReplica.votes,
            this.#context.store.host.health().progress,
          ),
          leaderZone: this.#context.leaderZone,
          consensus: this.#changer.report(),
          operations: localOperations(this.#context, this.#follower.placement),
          facts: request.withFacts === true ? this.#facts() : undefined,
        })
      default:
        return encodeAnswerJson(await this.#answerForKind(request, timeoutMs))
    }
  }

  /** Answers the rebalancer for a shard of a set, which this host must lead. */
  async answerAsLeader(
    request: PlacementRequest & { readonly op: 'group' | 'membership' | 'transfer' },
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const { store, sets } = this.#context
    const opened = sets.running(request.shard)
    const status = opened?.replica.consensus()
    if (opened === undefined || status?.role !== 'leader') {
      // A hibernating group notices the loss of its leader only when it gets a request.
      if (status?.leader && !store.host.reachable(status.leader))
        opened?.replica.readBarrier('quorum', { timeoutMs }).catch(() => {})
      throw notLeader(store.host.id, shardName(sets.placement, request.shard), status?.leader)
    }
    if (request.op !== 'group') return changeGroup(opened.replica, request, timeoutMs)
    const view = await groupView(store.host, opened.replica, status, timeoutMs)
    return encodeAnswerJson({ ...view, bytes: opened.bytes?.() ?? 0 })
  }

  /** Why the services in the map still need a host. A service that runs nowhere cannot tell, and so objects. */
  async serviceObjections(host: NodeId, timeoutMs: number): Promise<readonly string[]> {
    const { placement } = this.#follower
    const answers = (placement.kinds ?? [])
      .filter(({ isService }) => isService)
      .map(async ({ name }) => {
        const request = { op: 'kind-objections', name, host } as const
        return (
          (await askKind<string[]>(
            this.#context.store,
            placement,
            request,
            timeoutMs * FORWARDED_SHARE,
          )) ?? runsNowhere(name)
        )
      })
    return (await Promise.all(answers)).flat()
  }

  /** The same for this host's services that the map does not record yet, as during an upgrade. */
  async unrecordedObjections(host: NodeId, timeoutMs: number): Promise<readonly string[]> {
    const { kinds = [] } = this.#follower.placement
    const answers = [...this.#context.sets.services.values()]
      .filter((service) => !kinds.some(({ name }) => name === service.name))
      .map((service) => service.leaveObjection(host, { timeoutMs }))
    return (await Promise.all(answers)).flatMap((objection) => objection ?? [])
  }

  #facts(): HostFacts {
    const { store, sets } = this.#context
    const { spaceLow, progress } = healthFacts(store.host)
    const jobs = jobReport(this.#context, this.#follower.placement)
    const { clockOffsetMs } = store
    return { spaceLow, progress, jobs, clockOffsetMs, stores: sets.quota.usage() }
  }

  async #answerForKind(request: KindRequest, timeoutMs: number): Promise<unknown> {
    const { kinds, services } = this.#context.sets
    const service = services.get(request.name)
    switch (request.op) {
      case 'kind-status':
        return service?.status({ timeoutMs })
      case 'kind-objections':
        return service && [(await service.leaveObjection(request.host, { timeoutMs })) ?? []].flat()
      case 'kind-verify': {
        const owner = service ?? kinds.get(request.name)
        return (
          owner &&
          (owner.verify?.({ restore: request.restore, timeoutMs }) ??
            unverified(request.name, 'it does not support verification'))
        )
      }
    }
  }

  async #verify(request: KindRequest, timeoutMs: number): Promise<VerifyResult> {
    const { name } = request
    try {
      const found = await askKind<VerifyResult>(
        this.#context.store,
        this.#follower.placement,
        request,
        timeoutMs * FORWARDED_SHARE,
      )
      return found ?? unverified(name, runsNowhere(name))
    } catch (error) {
      return unverified(name, (error as Error).message)
    }
  }

  async #propose(
    { command, operation }: SetRequest & { readonly op: 'set-change' },
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const { store } = this.#context
    if (!isWholeSetChange(command))
      throw new QuorateError('MALFORMED', 'a malformed change of sets')
    const { replica } = this.#mapReplica.require()
    const { role, leader } = replica.consensus()
    if (role !== 'leader') throw notLeader(store.host.id, 'the shard map', leader)
    await replica.readBarrier('quorum', { timeoutMs })
    return replica.propose(encodeChange(command, operation), { timeoutMs })
  }

  async #forget(name: string, timeoutMs: number): Promise<Uint8Array> {
    const { store } = this.#context
    const { replica, machine } = this.#mapReplica.require()
    await replica.readBarrier('quorum', { timeoutMs })
    const { kinds, hosts } = machine.placement
    const kind = kinds?.find((each) => each.name === name)
    if (kind === undefined) return encodeAnswerJson(true)
    await Promise.all(
      kind.hosts.map(async ({ id }) => {
        if (!store.host.reachable(id)) {
          if (hosts[id] === 'draining') return
          throw new QuorateError(
            'CONFLICT',
            `host ${id} is down and may still use "${name}": start it, or drain it`,
            { retryable: this.#reconnects.isRetryable(name, id) },
          )
        }
        const report = await askJson<SetReport>(store, id, { op: 'set-report' }, timeoutMs)
        if (report.kinds.includes(name))
          throw new QuorateError(
            'CONFLICT',
            `host ${id} still runs "${name}": disable it on all hosts first`,
          )
      }),
    )
    return replica.propose(encodeChange({ type: 'set-forget', kind: name }), { timeoutMs })
  }
}

function unverified(item: string, error: string): VerifyResult {
  return { checked: 0, problems: [{ item, result: 'unknown', error }] }
}

// What a registered kind does with its sets: create, change and delete them, and reach their replicas.
import { QuorateError, abortError } from '@quorate/core'
import type { AbortOptions, CallOptions, NodeId, ShardId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type {
  KindHandle,
  OpenShard,
  SetOptions,
  SettingsOptions,
  ShardCallOptions,
  ShardLocation,
  ShardSet,
} from '../api/sets.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { shardLimitError } from '../map/set-changes.ts'
import {
  groupTemplate,
  holdersOf,
  liveSets,
  registrationOf,
  setOf,
  shardNumber,
} from '../map/shards.ts'
import { placeSet } from '../plan/set-planner.ts'
import type { HostZones } from '../plan/zones.ts'
import type { SetChange } from '../protocol/map-changes.ts'
import type { ShardPlacement } from '../protocol/shard-map.ts'
import type { Reconciler } from '../reconcile/reconciler.ts'
import type { PeerChannel } from '../routing/peer-channel.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import { describeSet } from '../sets/local-sets.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { checkSetOptions, checkSettings } from '../sets/set-options.ts'
import type { ManagedPlacement } from './managed.ts'

const RETRY_MS = 50
/** Hosts that start together register a kind at about the same time, and a new set should use all of them. */
const REGISTER_GRACE_MS = 500

/** What the handles of one host share. */
export interface KindContext {
  readonly store: PlacedStore
  readonly sets: LocalSets
  readonly zones: HostZones | undefined
  readonly channel: PeerChannel
  managed(): ManagedPlacement | undefined
  /** Waits until the host has decided how to start. */
  started(options: CallOptions): Promise<Reconciler>
  /** A new idempotency key. */
  operation(): string
}

/** The sets of one kind on one host. */
export class RegisteredKind<Open extends OpenShard> implements KindHandle<Open> {
  readonly #context: KindContext
  readonly #kind: string
  readonly #graceUntilMs: number
  #closing: Promise<void> | undefined

  constructor(context: KindContext, kind: string) {
    this.#context = context
    this.#kind = kind
    this.#graceUntilMs = context.store.host.clock.now() + REGISTER_GRACE_MS
  }

  sets(): readonly ShardSet[] {
    return liveSets(this.#context.sets.placement, this.#kind).map(describeSet)
  }

  async create(set: SetOptions, options: CallOptions = {}): Promise<ShardSet> {
    const { store, operation } = this.#context
    const { clock } = store.host
    checkSetOptions(set, store)
    const { name, shards, replicas, settings, adopt, group = groupTemplate(store.name) } = set
    const placed = { kind: this.#kind, name, replicas, settings, group, isAdopted: adopt && true }
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    const untilMs = clock.now() + timeoutMs
    const within = (): CallOptions => ({ signal, timeoutMs: Math.max(1, untilMs - clock.now()) })
    const { follower, setRecords } = await this.#started(options)
    await follower.fetch(within(), false)
    for (;;) {
      const existing = this.sets().find((each) => each.name === name)
      if (existing !== undefined) return existing
      await setRecords.register(this.#kind, within())
      const overLimit = shardLimitError(follower.placement, shards)
      if (overLimit !== undefined) throw new QuorateError('LIMIT_EXCEEDED', overLimit)
      const voters = adopt ?? this.#place(set, clock.now() + 2 * RETRY_MS >= untilMs)
      if (voters !== undefined) {
        await follower.changeSets(
          { type: 'set-create', set: placed, voters },
          within(),
          operation(),
        )
        continue
      }
      await sleep(clock, RETRY_MS, signal)
      if (signal?.aborted === true) throw abortError(signal, 'creating a set')
      await this.#started(options)
      follower.refresh()
    }
  }

  async update(set: number, settings: unknown, options: SettingsOptions = {}): Promise<void> {
    checkSettings(settings)
    if (
      await this.#change({ type: 'set-update', set, settings, expected: options.expected }, options)
    )
      return
    throw new QuorateError('CONFLICT', `kind "${this.#kind}" has no set ${set}`)
  }

  settings(): unknown {
    return this.#context.sets.placement.kinds?.find(({ name }) => name === this.#kind)?.settings
  }

  async configure(settings: unknown, options: SettingsOptions = {}): Promise<void> {
    checkSettings(settings)
    const { follower, setRecords } = await this.#started(options)
    await setRecords.register(this.#kind, options)
    const command = {
      type: 'set-configure',
      kind: this.#kind,
      settings,
      expected: options.expected,
    } as const
    await follower.changeSets(command, options, this.#context.operation())
  }

  async delete(set: number, options: CallOptions = {}): Promise<void> {
    await this.#change({ type: 'set-delete', set }, options)
  }

  locate(set: number, shard: ShardId): ShardLocation | undefined {
    const held = this.#held(set, shard)
    if (held === undefined) return undefined
    const { sets } = this.#context
    const leader =
      this.local(set, shard)?.replica.consensus().leader ??
      sets.route(shardNumber(set, shard)).leader
    return { voters: held.voters, hosts: holdersOf(held), leader }
  }

  local(set: number, shard: ShardId): Open | undefined {
    return (
      this.#held(set, shard) &&
      (this.#context.sets.running(shardNumber(set, shard)) as Open | undefined)
    )
  }

  /** The running replica of a shard in the map, unless the host has stopped taking requests. Replicas close a little later. */
  serving(shard: ShardId): Open | undefined {
    const { channel, sets } = this.#context
    return channel.isClosed ? undefined : (sets.running(shard) as Open | undefined)
  }

  /** Says so if this host has yet to load or replay a shard in the map that a call waits for. */
  replayNotice(shard: ShardId): string | undefined {
    const replica = this.#context.sets.running(shard)?.replica as
      | { readonly replayNotice?: string }
      | undefined
    if (replica !== undefined) return replica.replayNotice
    return this.#context.managed()?.reconciler.setReplicas.hurry(shard)
  }

  locals(): readonly Open[] {
    return [...this.#context.sets.open.values()]
      .filter(({ kind, opened }) => kind === this.#kind && opened.replica.status === 'open')
      .map(({ opened }) => opened as Open)
  }

  async call(
    set: number,
    shard: ShardId,
    payload: Uint8Array,
    options: ShardCallOptions = {},
  ): Promise<Uint8Array> {
    // A retry must send the same bytes, whatever the caller does with its buffer.
    const copy = new Uint8Array(payload)
    return this.#context.sets.call(await this.#numberOf(set, shard, options), copy, options)
  }

  /** Like {@link call}, for a shard's number in the map and a payload that never changes. */
  send(shard: ShardId, payload: Uint8Array, options: ShardCallOptions): Promise<Uint8Array> {
    if (this.#closing !== undefined) return Promise.reject(this.#closedError())
    return this.#context.sets.call(shard, payload, options)
  }

  async reopen(set: number, shard: ShardId): Promise<void> {
    const { setReplicas } = await this.#started({})
    await setReplicas.reopen(await this.#numberOf(set, shard, {}))
  }

  async refetch(set: number, shard: ShardId, options: CallOptions = {}): Promise<void> {
    const { setReplicas } = await this.#started(options)
    await setReplicas.refetch(await this.#numberOf(set, shard, options), options)
  }

  close(options?: AbortOptions): Promise<void> {
    const { sets, managed } = this.#context
    if (this.#closing === undefined) sets.kinds.delete(this.#kind)
    this.#closing ??=
      managed()?.reconciler.setReplicas.close(this.#kind, options) ?? Promise.resolve()
    return this.#closing
  }

  /** The voters of a new set; `undefined` while more hosts should register the kind first. */
  #place({ shards, replicas: own }: SetOptions, isLastAttempt: boolean): SetOptions['adopt'] {
    const { store, sets, zones } = this.#context
    const { host } = store
    const map = sets.placement
    const isAwaited = (id: NodeId): boolean =>
      host.reachable(id) && !registrationOf(map, this.#kind, id)
    if (
      !isLastAttempt &&
      host.clock.now() < this.#graceUntilMs &&
      Object.keys(map.hosts).some(isAwaited)
    )
      return undefined
    const replicas = own ?? map.replicationFactor ?? store.partitioner.replicas
    try {
      return placeSet(map, { kind: this.#kind, shards, replicas }, zones, (id) =>
        host.reachable(id),
      )
    } catch (error) {
      if (isLastAttempt) throw error
      return undefined
    }
  }

  /** Changes a set of this kind; resolves with whether there is one. */
  async #change(
    command: SetChange & { readonly set: number },
    options: CallOptions,
  ): Promise<boolean> {
    const { follower } = await this.#started(options)
    await follower.fetch(options, false)
    if (this.#held(command.set, 0) === undefined) return false
    await follower.changeSets(command, options, this.#context.operation())
    return true
  }

  #held(set: number, shard: ShardId): ShardPlacement | undefined {
    const placed = setOf(this.#context.sets.placement, shardNumber(set, shard))
    return placed?.kind === this.#kind && placed.deletedFrom === undefined
      ? placed.shards[shard]
      : undefined
  }

  /** The number of a shard in the map. Another host may have just created its set. */
  async #numberOf(set: number, shard: ShardId, options: CallOptions): Promise<ShardId> {
    if (this.#closing !== undefined || !this.#held(set, shard))
      await (await this.#started(options)).follower.fetch(options, false)
    if (this.#held(set, shard)) return shardNumber(set, shard)
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `kind "${this.#kind}" has no set ${set} with a shard ${shard}`,
    )
  }

  #closedError(): QuorateError {
    return new QuorateError('CLOSED', `"${this.#kind}" is closed on this host`)
  }

  #started(options: CallOptions): Promise<Reconciler> {
    if (this.#closing !== undefined) throw this.#closedError()
    return this.#context.started(options)
  }
}

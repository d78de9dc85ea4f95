// The part of a host in keeping users: it follows their records, which the map's group has, and changes them
// where this host leads that group. The first user comes only once every host has promised to check its clients.
import type { ShardMap } from '@quorate/cluster'
import {
  LONG_ANSWER_MS,
  NO_CHANGE,
  decodeChangeResult,
  encodeChange,
  withMapHosts,
} from '@quorate/cluster/internal'
import type { AdminCallOptions, HostMark } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { NodeId, Replica } from '@quorate/core'
import type {
  KvUser,
  StoredUsers,
  UserRequest,
  UsersRestored,
  UsersSeen,
} from '../../users/requests.ts'
import { RIGHTS_VALID_MS } from '../../access/access.ts'
import { remainingAccess } from '../../users/requests.ts'
import { changeUsers, restoreUsers } from '../../users/users.ts'
import type { UserRecords } from '../../users/users.ts'
import type { Store } from '../../replica/store.ts'
import { encodeAnswerJson } from '../../protocol/admin.ts'
import type { AdminRequest } from '../../protocol/admin.ts'
import type { ShardMapMachine } from '../map/shard-map-machine.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'

/** Short attempts, which soon leave a frozen leader. */
const READ: AdminCallOptions = { timeoutMs: 3_000 }
/** One attempt. */
const LONG_READ: AdminCallOptions = { timeoutMs: LONG_ANSWER_MS, isLong: true }
/** So many bytes of users take half a second on a line of 4 Mbit/s. */
const LONG_READ_BYTES = 250_000
const PROMISE_TIMEOUT_MS = 5_000
const SEEN_TIMEOUT_MS = 2_000
/** A host asks a majority at least so often while there are users. */
const CONFIRM_EVERY_MS = 5_000
/** So long after a host has promised to check its clients, the first user has been proposed or never will be. */
const PROMISE_MS = 30_000
/** Most times that a change is worked out anew because of others. */
const ATTEMPTS_MAX = 16

/** What users are kept with. */
export interface UserKeeperContext {
  readonly store: Store
  /** The record that clients have to be checked. */
  readonly mark: HostMark
  /** This host's version of the map. */
  placement(): ShardMap
  /** Reads the map from a majority, and then calls {@link UserKeeper.confirmed}. */
  fetch(timeoutMs: number): Promise<unknown>
  /** Sends a request to the leader of the map. */
  askLeader(request: AdminRequest, options: AdminCallOptions): Promise<Uint8Array>
  /** Asks a host. */
  ask(host: NodeId, request: AdminRequest, timeoutMs: number): Promise<Uint8Array>
  /** This host's replica of the map, where it has one. */
  held(): { readonly replica: Replica; readonly machine: ShardMapMachine } | undefined
  /** The same; throws `NOT_LEADER` without one. */
  map(): { readonly replica: Replica; readonly machine: ShardMapMachine }
}

/** The state that a change of hosts or users is checked against. */
interface SettledMap {
  readonly replica: Replica
  readonly machine: ShardMapMachine
  /** To be called right before the proposal; throws `UNAVAILABLE` if another leader may have changed the map. */
  checkEpoch(): void
}

/** Keeps the users of a store on one host. */
export class UserKeeper {
  readonly #context: UserKeeperContext
  #reading: Promise<void> | undefined
  /** Whether the last read of the users was large, or did not end in time. */
  #isReadLong = false
  #confirmedMs = Number.NEGATIVE_INFINITY
  /** When this host has last promised to check its clients, until that has an end. */
  #promisedMs: number | undefined
  /** When it has first done so. Hosts with users ask again at each of its requests, which must not put off the checks. */
  #firstPromisedMs: number | undefined
  /** The version of the users that the last promise for a first user was given after. */
  #promisedAfter = 0
  /** Whether it finds out if that promise can end. */
  #isWithdrawing = false
  /** A first user and hosts that join come one after the other: each host is asked to check its clients. */
  #arrivals: Promise<unknown> = Promise.resolve()
  /** One change of the durable record at a time. */
  #lane: Promise<void> = Promise.resolve()

  constructor(context: UserKeeperContext) {
    this.#context = context
    // Until a majority says otherwise, it is as when this host was stopped.
    if (!context.mark.exists) return
    this.#promisedMs = context.store.host.clock.now()
    this.#firstPromisedMs = this.#promisedMs
    context.store.access.turnOn()
  }

  /** Whether a majority has to confirm the users again. */
  get isDue(): boolean {
    const { access, host } = this.#context.store
    const matters = access.isOn || this.#promisedMs !== undefined
    return matters && host.clock.now() - this.#confirmedMs >= CONFIRM_EVERY_MS
  }

  /**
   * Called again and again. The first user may have come since this host has promised to check its clients: it does
   * so where no majority has said otherwise for as long as rights are valid.
   */
  look(): void {
    const { access, host, owners } = this.#context.store
    if (access.isOn) return owners.learn()
    if (this.#firstPromisedMs === undefined) return
    const sinceMs = Math.max(this.#firstPromisedMs, this.#confirmedMs)
    if (host.clock.now() - sinceMs > RIGHTS_VALID_MS) access.turnOn()
  }

  /** Follows a map that this host has got; it may be older than that of the majority. */
  installed({ users, usersRemoved = 0 }: ShardMap): void {
    const { access } = this.#context.store
    if (users === undefined) {
      // A map that knows nothing of the users is no reason to let every client in.
      if (access.version > 0 && usersRemoved > access.version) this.#turnOff(usersRemoved)
      return
    }
    access.turnOn()
    if (!this.#context.mark.exists) this.#promise().catch(() => {})
    if (access.version < users) this.#read().catch(() => {})
  }

  /** A majority had this map at a time on the monotonic clock; this host may have got a newer one since. */
  confirmed({ users }: ShardMap, atMs: number): void {
    const { placement, store } = this.#context
    const { access } = store
    this.#confirmedMs = Math.max(this.#confirmedMs, atMs)
    access.membership = 'confirmed'
    if (users !== undefined) access.confirm(users, atMs)
    // After a restart the record may be all that there is: of a first user that never came.
    else if (access.version === 0 && placement().users === undefined) {
      access.turnOff()
      if (this.#promisedMs === undefined || atMs - this.#promisedMs <= PROMISE_MS) return
      this.#withdraw().catch((error: unknown) => {
        store.host.logger.debug({ error }, 'a first user may still be committed')
      })
    }
  }

  /**
   * Ends the promise if the map has no users after a new entry, which decides a first user that was proposed. A read
   * alone does not: that entry may wait in the log of this leader, or of an earlier one.
   */
  async #withdraw(): Promise<void> {
    if (this.#isWithdrawing) return
    const { askLeader, fetch, placement } = this.#context
    const promisedMs = this.#promisedMs
    this.#isWithdrawing = true
    try {
      await askLeader({ op: 'change', command: NO_CHANGE }, READ)
      await fetch(PROMISE_TIMEOUT_MS)
      if (this.#promisedMs === promisedMs && placement().users === undefined) this.#forget()
    } finally {
      this.#isWithdrawing = false
    }
  }

  /** Resolves once it is durable that clients have to be checked, if this host's map has users. */
  async record(): Promise<void> {
    if (this.#context.placement().users !== undefined) await this.#promise()
  }

  #turnOff(usersRemoved: number): void {
    const { access } = this.#context.store
    if (!access.isOn) return
    access.turnOff()
    // A host that lags may have given its promise for the next first user already.
    if (usersRemoved > this.#promisedAfter) this.#forget()
  }

  /** Removes the record that there are users. */
  #forget(): void {
    this.#promisedMs = undefined
    this.#firstPromisedMs = undefined
    const { mark, store } = this.#context
    const { access } = store
    this.#lane = this.#lane
      .then(() => (mark.exists && !access.isOn ? mark.remove() : undefined))
      .catch((error: unknown) => {
        store.host.logger.warn({ error }, 'the record that there are users is not removed yet')
      })
  }

  /** Remembers, also after a restart, that clients have to be checked. */
  #promise(): Promise<void> {
    const { mark, placement, store } = this.#context
    this.#promisedMs = store.host.clock.now()
    this.#firstPromisedMs ??= this.#promisedMs
    const made = this.#lane.then(() => (mark.exists ? undefined : mark.create(placement())))
    this.#lane = made.catch(() => {})
    return made
  }

  /** Reads all users from a majority, once for all that wait. */
  #read(): Promise<void> {
    const { store, askLeader } = this.#context
    this.#reading ??= (async () => {
      const atMs = store.host.clock.now()
      const bytes = await askLeader({ op: 'user-records' }, this.#isReadLong ? LONG_READ : READ)
      this.#isReadLong = bytes.length > LONG_READ_BYTES
      const stored = JSON.parse(decodeUtf8(bytes)) as StoredUsers
      if (stored.users.length === 0) return
      // This host has missed a time without users, in which others have ceased to check their clients.
      const after = this.#promisedAfter
      if (store.access.version < after && after < stored.version) store.access.turnOff()
      store.access.install(stored)
      store.access.confirm(stored.version, atMs)
    })()
      .catch((error: unknown) => {
        // The next look at the map asks again.
        this.#isReadLong ||= isQuorateError(error, 'TIMEOUT')
        store.host.logger.debug({ error }, 'the users cannot be read yet')
      })
      .finally(() => {
        this.#reading = undefined
      })
    return this.#reading
  }

  /** Answers a request about users. */
  async answer(request: UserRequest, timeoutMs: number): Promise<Uint8Array> {
    const { store } = this.#context
    switch (request.op) {
      case 'user-restore': {
        const version = await this.#inTurn(timeoutMs, (leftMs) => this.#change(request, leftMs))
        return encodeAnswerJson({
          version,
          behind: await this.#tell(version),
        } satisfies UsersRestored)
      }
      case 'user-export':
      case 'user-records': {
        const { version, users } = (await this.#current(timeoutMs)).machine.users
        return encodeAnswerJson({ version, users } satisfies StoredUsers)
      }
      case 'user-list': {
        const { users } = (await this.#current(timeoutMs)).machine.users
        return encodeAnswerJson(shownUsers(users))
      }
      case 'user-change': {
        const version = await this.#inTurn(timeoutMs, (leftMs) => this.#change(request, leftMs))
        const users = this.#context.held()?.machine.users.users
        const remaining = users && remainingAccess(users, request.change, store.timeMs())
        return encodeAnswerJson({ ...remaining, behind: await this.#tell(version) })
      }
      case 'users-seen':
        this.#promisedAfter = Math.max(this.#promisedAfter, request.after ?? 0)
        return encodeAnswerJson(await this.#see(request, timeoutMs))
      case 'session-opened':
        store.owners.add(request.shard, request.session, request.user)
        return encodeAnswerJson(true)
      case 'session-owner':
        return encodeAnswerJson(store.owners.of(request.shard, request.session) ?? null)
      case 'session-owners':
        return encodeAnswerJson(store.owners.known())
    }
  }

  /**
   * Proposes a change of the placement: where there are users, a host that is added or is to get replicas has to check
   * its clients. The drain of a host that is not in the map adds none.
   *
   * @param ifUnlisted - whether the change is only for a host that holds the map and is not listed in it
   * @throws QuorateError `NOT_SUPPORTED`
   */
  async admit(
    command: ShardMapChange,
    timeoutMs: number,
    propose: (timeoutMs: number, command: ShardMapChange) => Promise<Uint8Array>,
    ifUnlisted = false,
  ): Promise<Uint8Array> {
    // These are worked out here, from what an admin asks for.
    if (command.type === 'users') throw new QuorateError('MALFORMED', 'users change in another way')
    if (command.type !== 'host') return propose(timeoutMs, command)
    return this.#inTurn(timeoutMs, async (leftMs) => {
      // In turn too: what follows depends on whether the host is in the map.
      if (command.state === 'gone') return propose(leftMs, command)
      const { machine, checkEpoch } = await this.#settled(leftMs)
      const isThere = machine.placement.hosts[command.id] !== undefined
      // `mapHosts` can name hosts that are not listed.
      const isUnlisted = !isThere && machine.placement.map?.hosts.includes(command.id) === true
      if (ifUnlisted && !isUnlisted) return propose(leftMs, NO_CHANGE)
      if (command.state === 'draining') {
        checkEpoch()
        const isKnown = isThere || isUnlisted
        // Decided here, since replicas of all releases must apply a command alike. Its idempotency key is recorded.
        return propose(leftMs, isKnown ? command : { ...command, state: 'gone' })
      }
      // A cordon adds a host too, and replicas can be moved to it. One of the map may be down.
      const joins = command.state === 'active' || !isThere
      if (joins && machine.users.users.length > 0) await this.#askPromise(command.id)
      checkEpoch()
      return propose(leftMs, command)
    })
  }

  /** Does a job once those before it have ended, if there is time left for it. */
  #inTurn<T>(timeoutMs: number, job: (leftMs: number) => Promise<T>): Promise<T> {
    const { clock } = this.#context.store.host
    const endMs = clock.now() + timeoutMs
    const done = this.#arrivals.then(() => {
      const leftMs = endMs - clock.now()
      if (leftMs > 0) return job(leftMs)
      throw new QuorateError('UNAVAILABLE', 'other changes of hosts and users took too long')
    })
    this.#arrivals = done.catch(() => {})
    return done
  }

  /** This host's replica of the map, once it leads and has everything that was confirmed. */
  async #current(
    timeoutMs: number,
  ): Promise<{ readonly replica: Replica; readonly machine: ShardMapMachine }> {
    const map = this.#context.map()
    await map.replica.readBarrier('quorum', { timeoutMs })
    return map
  }

  /**
   * This host's replica of the map, once it has applied its whole log. A read barrier covers only what is committed,
   * and the proposal of an earlier turn may have timed out before that.
   */
  async #settled(timeoutMs: number): Promise<SettledMap> {
    const { epoch } = this.#context.map().replica.consensus()
    const { replica, machine } = await this.#current(timeoutMs)
    const { lastIndex, appliedIndex } = replica.consensus()
    if (appliedIndex < lastIndex) await replica.propose(encodeChange(NO_CHANGE), { timeoutMs })
    const checkEpoch = (): void => {
      if (this.#context.map().replica.consensus().epoch === epoch) return
      throw new QuorateError('UNAVAILABLE', 'the map has had an election meanwhile: try again')
    }
    return { replica, machine, checkEpoch }
  }

  /** Carries out a change; returns the version of the users that has it. */
  async #change(
    request: UserRequest & { readonly op: 'user-change' | 'user-restore' },
    timeoutMs: number,
  ): Promise<number> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const { replica, machine, checkEpoch } = await this.#settled(timeoutMs)
      const { version: base, users, orders } = machine.users
      // A restore is idempotent without a key.
      const operation = request.op === 'user-change' ? request.operation : `restore-${base}`
      if (orders.includes(operation)) return base
      const change = request.op === 'user-change' ? request.change : undefined
      if (change?.type === 'add' && change.ifFirst === true && base > 0)
        throw new QuorateError('CONFLICT', `${change.name} would not be the store's first user`)
      const records: UserRecords =
        request.op === 'user-change'
          ? changeUsers(new Map(users), request.change, this.#context.store.timeMs())
          : restoreUsers(new Map(users), request.users, request.overwrite)
      if (users.length === 0) {
        const hosts = withMapHosts(machine.placement)
        await Promise.all(hosts.map((host) => this.#askPromise(host, base)))
      }
      checkEpoch()
      const command = { type: 'users', base, records, order: operation } as const
      const result = decodeChangeResult(await replica.propose(encodeChange(command), { timeoutMs }))
      if (result.ok) return base + 1
    }
    throw new QuorateError('UNAVAILABLE', 'too many changes of users at once: try again')
  }

  /** Has a host promise to check its clients from the first user on, which comes after this version of the users. */
  async #askPromise(host: NodeId, after?: number): Promise<void> {
    try {
      await this.#context.ask(host, { op: 'users-seen', version: 0, after }, PROMISE_TIMEOUT_MS)
    } catch (error) {
      const message = `host ${host} has not promised yet to check its clients: start it, or remove it from the store`
      throw new QuorateError('NOT_SUPPORTED', message, {
        retryable: !isQuorateError(error, 'NOT_SUPPORTED'),
        details: { host },
      })
    }
  }

  /** Waits until hosts have a version; returns those that do not say so in time. */
  async #tell(version: number): Promise<readonly NodeId[]> {
    const { ask, placement, store } = this.#context
    const hosts = withMapHosts(placement())
    // Nothing is gained by waiting for the others.
    const there = hosts.filter((id) => id === store.host.id || store.host.reachable(id))
    const told = await Promise.allSettled(
      there.map((host) => ask(host, { op: 'users-seen', version }, SEEN_TIMEOUT_MS)),
    )
    const seen = there.filter((_, at) => told[at]?.status === 'fulfilled')
    return hosts.filter((host) => !seen.includes(host))
  }

  async #see(
    { version, after }: UserRequest & { readonly op: 'users-seen' },
    timeoutMs: number,
  ): Promise<UsersSeen> {
    const { store, fetch } = this.#context
    const { access } = store
    const wasOn = access.isOn
    // Except before a first user, the asking host checks its clients, and no majority has told this one otherwise.
    if (after === undefined && this.#confirmedMs === Number.NEGATIVE_INFINITY) access.turnOn()
    await this.#promise()
    // Where the map has no majority, hosts that have the users still answer each other.
    if (version === 0 || (wasOn && access.version >= version)) return { wasOn }
    await fetch(timeoutMs)
    // Without users, the map that was just confirmed has turned the checks off. The first answer may have been
    // on its way already.
    for (let reads = 0; reads < 2 && access.isOn && access.version < version; reads++) {
      await this.#read()
    }
    if (!access.isOn || access.version >= version) return { wasOn }
    throw new QuorateError('UNAVAILABLE', `host ${store.host.id} has not got the users yet`)
  }
}

function shownUsers(users: StoredUsers['users']): readonly KvUser[] {
  return users
    .map(([name, { grants, password, tokens }]) => ({
      name,
      grants,
      hasPassword: password !== undefined,
      tokens: tokens.map(({ id, createdMs, expiresMs }) => ({ id, createdMs, expiresMs })),
    }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

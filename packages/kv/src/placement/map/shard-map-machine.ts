// The shard map of a store: the cluster's state machine, extended by ranges and users.
import type { ShardMap } from '@quorate/cluster'
import { MapMachine, OPERATIONS_MAX, placementChanged } from '@quorate/cluster/internal'
import type { ShardMapResult } from '@quorate/cluster/internal'
import { isId } from '@quorate/core'
import type { ShardMapChange, UsersCommand } from '../../protocol/map-changes.ts'
import type { StoredUsers } from '../../users/requests.ts'
import type { UserRecords } from '../../users/users.ts'
import { isRangeChange, isWholeChange, rangeChanged } from './range-changes.ts'

/** The users as the map's group keeps them. */
export interface KeptUsers extends StoredUsers {
  /** The idempotency keys of the last changes. */
  readonly orders: readonly string[]
}

const NO_USERS: KeptUsers = { version: 0, users: [], orders: [] }

/** Whether something is a list of records by name; their leader has checked what is in them. */
function areRecords(value: unknown): value is UserRecords {
  return (
    Array.isArray(value) &&
    value.every((pair) => Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string')
  )
}

/** Makes the state machine of a placement, from the one that a new store has. */
export function shardMapMachine(initial: ShardMap, users: KeptUsers = NO_USERS): ShardMapMachine {
  return new ShardMapMachine(initial, users)
}

/** The placement after a change, or in words why it does not apply. */
export function changed(
  placement: ShardMap,
  command: ShardMapChange,
  index: number,
): ShardMap | string {
  if (command.type === 'users') return 'users are no part of the placement'
  if (isRangeChange(command)) return rangeChanged(placement, command, index)
  return placementChanged(placement, command, index)
}

/** The state machine of a store's shard map. */
export class ShardMapMachine extends MapMachine {
  #users: KeptUsers

  constructor(initial: ShardMap, users: KeptUsers) {
    super(initial)
    this.#users = users
  }

  /** The users of the store, which no answer with the placement contains. */
  get users(): KeptUsers {
    return this.#users
  }

  protected override isCommand(value: ShardMapChange): boolean {
    if (value.type === 'users')
      return Number.isSafeInteger(value.base) && isId(value.order) && areRecords(value.records)
    return isRangeChange(value) ? isWholeChange(value) : super.isCommand(value)
  }

  protected override saveExtra(): object | undefined {
    return this.#users.version > 0 ? { userTable: this.#users } : undefined
  }

  protected override restoreExtra({ userTable }: { readonly userTable?: KeptUsers }): void {
    this.#users = userTable ?? NO_USERS
  }

  protected override change(command: ShardMapChange, index: number): ShardMapResult {
    if (command.type === 'users') return this.#changeUsers(command)
    return this.settle(changed(this.placement, command, index))
  }

  #changeUsers({ base, records, order }: UsersCommand): ShardMapResult {
    const { version, users, orders } = this.#users
    if (base !== version) return { ok: false, message: 'the users have changed meanwhile' }
    const table = new Map(users)
    for (const [name, record] of records) {
      if (record === null) table.delete(name)
      else table.set(name, record)
    }
    const last = [...orders, order].slice(-OPERATIONS_MAX)
    this.#users = { version: version + 1, users: [...table], orders: last }
    const { users: _, usersRemoved: _removed, ...rest } = this.placement
    const next = { ...rest, version: rest.version + 1 }
    const now = version + 1
    return this.settle(table.size === 0 ? { ...next, usersRemoved: now } : { ...next, users: now })
  }
}

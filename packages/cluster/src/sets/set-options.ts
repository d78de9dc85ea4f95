// Checks the description of a new set before it reaches the shard map.
import type { OptionNames } from '@quorate/core/internal'
import { QuorateError, encodeUtf8, isId } from '@quorate/core'
import { checkOptionNames } from '@quorate/core/internal'
import type { SetOptions } from '../api/sets.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { areVoterLists } from '../map/set-changes.ts'

const NAME = /^[^\p{Cc}\p{Cs}]{1,255}$/u
const SETTINGS_BYTES_MAX = 1_024
const OPTIONS: OptionNames<SetOptions> = {
  name: true,
  shards: true,
  replicas: true,
  settings: true,
  group: true,
  adopt: true,
}

/** @throws QuorateError `INVALID_ARGUMENT`, `INVALID_OPTIONS`, `LIMIT_EXCEEDED` */
export function checkSetOptions(options: SetOptions, { host, name: cluster }: PlacedStore): void {
  checkOptionNames('create', options, OPTIONS)
  const { name, shards, replicas = 1, group, adopt } = options
  const { membersMax } = host.limits
  demand(
    typeof name === 'string' && NAME.test(name),
    'name must be 1 to 255 characters, without control characters',
  )
  demand(
    Number.isSafeInteger(shards) && shards >= 1,
    `shards must be a positive integer, got ${String(shards)}`,
  )
  demand(
    Number.isInteger(replicas) && replicas >= 1 && replicas <= membersMax,
    `replicas must be an integer from 1 to ${membersMax}, got ${String(replicas)}`,
  )
  demand(
    adopt === undefined || (areVoterLists(adopt) && adopt.length === shards && group !== undefined),
    'adopt must list the voters of each shard, and needs group',
  )
  checkSettings(options.settings)
  if (group === undefined) return
  demand(
    typeof group === 'string' && (shards === 1 || group.includes('{shard}')),
    'group must contain {shard}',
  )
  const longest = group.replace('{set}', '9'.repeat(9)).replace('{shard}', String(shards - 1))
  demand(isId(longest), 'group must give names of 1 to 64 of A-Z, a-z, 0-9, "_" and "-"')
  demand(
    !new RegExp(`^${cluster}-(\\d+|map)$`).test(longest),
    `group must not name the groups of store "${cluster}"`,
  )
}

/** @throws QuorateError `LIMIT_EXCEEDED` */
export function checkSettings(settings: unknown): void {
  const { length } = encodeUtf8(JSON.stringify(settings) ?? '')
  if (length <= SETTINGS_BYTES_MAX) return
  throw new QuorateError(
    'LIMIT_EXCEEDED',
    `the settings of a set must be at most ${SETTINGS_BYTES_MAX} bytes of JSON, got ${length}`,
  )
}

function demand(isMet: boolean, rule: string): void {
  if (!isMet) throw new QuorateError('INVALID_ARGUMENT', `invalid set: ${rule}`)
}

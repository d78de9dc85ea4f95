// The check of option names that all placements share.
import { rejectMisspeltOptions, rejectUnknownOptions } from '@quorate/core/internal'
import { rejectMisspeltMembers } from './members.ts'
import { warnOfMisspeltOptions } from './spelling.ts'

/** The option that decides how a placement treats unknown options. */
export interface StrictOption {
  /**
   * Whether every unknown option is refused.
   *
   * By default, unknown names are ignored, so that an application can pass its whole configuration.
   * A name that resembles an option, such as `replica` or `vnodes`, causes one `console.warn`.
   *
   * @defaultValue `false`
   */
  readonly strictOptions?: boolean | undefined
}

/** What other libraries call the options. */
const SYNONYMS = {
  members: ['nodes', 'servers', 'hosts'],
  virtualNodes: ['vnodes', 'vnodeCount', 'points'],
  shards: ['partitions', 'shardCount', 'numShards'],
  replicas: ['replicationFactor', 'replicaCount'],
  hash: ['hashFunction', 'hashFn', 'hasher'],
}

/** Common settings of applications that are one letter away from an option. */
const UNRELATED = ['zone', 'token']

/**
 * Checks the option names of a placement's factory.
 *
 * @param own the options that this factory has beyond those of every placement
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkPlacementOptions(
  of: string,
  options: StrictOption & { readonly members?: unknown },
  own: readonly string[],
): void {
  const known = ['members', 'zones', 'version', 'strictOptions', ...own]
  const isStrict = options?.strictOptions === true
  // Without members the call fails anyway, and a misspelt name is the likely cause.
  const check = isStrict || !options?.members ? rejectMisspeltOptions : warnOfMisspeltOptions
  check(options, known, of, { synonyms: SYNONYMS, unrelated: UNRELATED })
  if (!isStrict) return
  rejectUnknownOptions(options, known, of)
  if (Array.isArray(options.members)) rejectMisspeltMembers(options.members)
}

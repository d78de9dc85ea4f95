// The check of option names that all placements share.
import { rejectMisspeltOptions, rejectUnknownOptions } from '@quorate/core/internal'

/** A program that has run with a misspelt option has placed its keys without that option. */
export const MOVES_KEYS = {
  advice: 'To keep the placement of existing keys, delete the option instead of correcting it.',
}

/** What other libraries call the options. */
const SYNONYMS = {
  members: ['nodes', 'servers', 'hosts'],
  virtualNodes: ['vnodes', 'vnodeCount', 'points'],
  shards: ['partitions', 'shardCount', 'numShards'],
  replicas: ['replicationFactor', 'replicaCount'],
  hash: ['hashFunction', 'hashFn', 'hasher'],
}

/**
 * Checks the option names of a placement's factory.
 *
 * @param own the options that this factory has beyond those of every placement
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkPlacementOptions(of: string, options: object, own: readonly string[]): void {
  if (Array.isArray(options))
    throw new TypeError(`${of} takes options such as { members: ['a', 'b'] }, got an array`)
  const known = ['members', 'zones', 'version', ...own]
  rejectMisspeltOptions(options, known, of, { ...MOVES_KEYS, synonyms: SYNONYMS })
  rejectUnknownOptions(options, [...known, 'strictOptions'], of)
}

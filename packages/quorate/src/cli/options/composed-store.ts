// What a command that needs keys, users, topics or blobs says to the operator of a composed store.
import { QuorateError } from '@quorate/core'

const NO_KEYS = 'it has no keys; use "quorate stores" for its records, or createKv for keys'
const NO_USERS = 'it has no users; use authenticate of webSocketListener, and allow of serveStores'
const NO_KEY_SHARDS =
  'it is for the shards of keys; the cluster balances custom stores by itself, and cluster.admin.drain() empties a host'

const REMEDIES: Readonly<Partial<Record<string, string>>> = {
  backup: 'call cluster.backup() on a host',
  restore: 'call cluster.restore() on a host, or restore single records with --stores',
  top: 'use "quorate status", or cluster.status() and the metrics of a host',
  user: NO_USERS,
  token: NO_USERS,
  leaders: NO_KEY_SHARDS,
  move: NO_KEY_SHARDS,
  topic: 'it has no topics; use openStore with the option topics',
  blob: 'it has no blobs; use openStore with the option blobs',
}

/** The error of the command with this first word. */
export function notOnComposedStore(command: string): QuorateError {
  const message = `"quorate ${command}" does not work on a store of createCluster: ${REMEDIES[command] ?? NO_KEYS}`
  return new QuorateError('NOT_SUPPORTED', message)
}

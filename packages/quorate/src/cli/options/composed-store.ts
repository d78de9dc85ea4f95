// What a command that needs keys, users, topics or blobs says to the operator of a composed store.
import { QuorateError } from '@quorate/core'

const NO_KEYS = 'it has no keys; use "quorate stores" for its records, or createKv for keys'
const NO_USERS =
  'it has no users; pass authenticate to webSocketListener, such as bearerTokens(), and policies to serveStores'
const NO_KEY_SHARDS =
  'it balances replicas and leaders by itself; "quorate status" shows them, and "quorate drain" or cluster.admin.drain() empties a host'

const REMEDIES: Readonly<Partial<Record<string, string>>> = {
  backup: 'call cluster.backup() on a host',
  restore: 'call cluster.restore() on a host, or restore records with --stores',
  top: 'use "quorate status", or cluster.status() and the metrics of a host',
  user: NO_USERS,
  token: NO_USERS,
  leaders: NO_KEY_SHARDS,
  move: NO_KEY_SHARDS,
  topic: 'this address serves no topics; call createLog and serveLog, and connect to that listener',
  blob: 'it serves no blobs; use createBlobs with createKv, or openStore with the option blobs',
}

/** The error of the command with this first word. */
export function notOnComposedStore(command: string = ''): QuorateError {
  const message = `"quorate ${command}" does not work on a store of createCluster: ${REMEDIES[command] ?? NO_KEYS}`
  return new QuorateError('NOT_SUPPORTED', message)
}

// What readers type into the search, and where they must arrive. If a question misses its page, add
// the reader's words to the `keywords` of that page instead of changing the ranking.

/** Queries, and the page that must be among the first three results. */
export const searches = {
  put: '/api/quorate/types/Kv#put',
  'kv.get': '/api/quorate/types/Kv#get',
  atomically: '/api/quorate/types/Kv#atomically',
  openStore: '/api/quorate/openStore',
  hashRing: '/api/ring/hashRing',
  raft: '/api/raft/raft',
  'election timeout': '/api/raft/types/RaftOptions#electiontimeoutms',
  'heartbeat interval': '/api/raft/types/RaftOptions#heartbeatintervalms',
  backup: '/operate/backup-and-restore',
  'Which node owns a key': '/use-one-package/shard-redis',
  'which keys move when I add a node': '/use-one-package/shard-redis',
  'add a member to a raft group': '/extend/state-machines',
  'leader election': '/use-one-package/leader-election',
  'run in browser': '/use-one-package/web-workers',
  'how do I make a key expire': '/develop/keys',
  'get notified when a key changes': '/develop/watches',
  'update two keys atomically': '/develop/transactions',
  'how do I store large files': '/develop/blobs',
  'is it safe to retry after a timeout': '/develop/errors-and-retries',
  'how do I remove a server': '/operate/add-and-remove-hosts',
  'encrypt traffic between nodes': '/operate/tls',
  'upgrading without downtime': '/operate/upgrades',
  'what do I do when the disk is full': '/troubleshoot/full-disk',
  'what is the maximum size of a value': '/reference/limits',
  'type of a store client': '/custom-stores/calls#type-of-a-store-client',
  // These words are only in the front matter.
  k8s: '/operate/deployment',
  RBAC: '/operate/users',
}

/** Queries, the page that must be the first result, and words of the description that it must show. */
export const firstHits = [
  { query: 'Transport', url: '/api/core/types/Transport', summary: 'frames' },
  { query: 'write my own storage backend', url: '/extend/storage', summary: 'database' },
  { query: 'find records by field', url: '/custom-stores/model-your-data', summary: 'indexes' },
  { query: 'two records atomically', url: '/custom-stores/model-your-data', summary: 'atomic' },
  { query: 'compose a store', url: '/extend/build-a-sharded-store', summary: 'Compose' },
]

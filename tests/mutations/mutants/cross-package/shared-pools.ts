import type { Mutant } from '../../src/mutant.ts'

const REDIS = 'packages/resp/test/shared-pools.test.ts'
const HTTP = 'packages/quorate/test/server/http/shared-pools.test.ts'
const CLOSE = 'packages/quorate/test/host/close.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'shared-pools-keys-uncharged',
    file: 'packages/resp/src/commands/scans.ts',
    find: 'chargeResponse(memory, unchargedBytes)',
    replace: '',
    breaks: 'A reply to `KEYS` counts towards the budget.',
    killedBy: [{ file: REDIS, name: 'KEYS is refused' }],
  },
  {
    id: 'shared-pools-pipeline-not-postponed',
    file: 'packages/resp/src/store/executor.ts',
    find: 'tail[0]?.postpone(tail) === true',
    replace: 'false',
    breaks: 'A pipeline waits until its client has read earlier replies.',
    killedBy: [{ file: REDIS, name: 'does not read holds little' }],
  },
  {
    id: 'shared-pools-redis-unread-uncharged',
    file: 'packages/resp/src/client-shares.ts',
    find: 'unread.set(unread.amount + bytes)',
    replace: '',
    breaks: 'Unread Redis replies count towards the budget.',
    killedBy: [{ file: REDIS, name: 'is dropped' }],
  },
  {
    id: 'shared-pools-no-spare-thread',
    file: 'packages/resp/src/scripts/lua-threads.ts',
    find: 'THREADS_PER_USER_MAX = 2',
    replace: 'THREADS_PER_USER_MAX = 3',
    breaks: 'One user cannot occupy every script thread.',
    killedBy: [{ file: REDIS, name: 'endless scripts' }],
  },
  {
    id: 'shared-pools-pages-uncharged',
    file: 'packages/kv/src/embedded/service-access.ts',
    find: 'chargeResponse(share, bytes - older)',
    replace: '',
    breaks: 'The pages of a scan count towards the budget.',
    killedBy: [{ file: HTTP, name: 'unread watch' }],
  },
  {
    id: 'shared-pools-results-not-paced',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'if (pacer.isPaused)',
    replace: 'if (false)',
    breaks: 'Reads that share a barrier do not hold all their results at once.',
    killedBy: [{ file: HTTP, name: 'burst of reads' }],
  },
  {
    id: 'shared-pools-transfers-without-user',
    file: 'packages/quorate/src/server/http/http.ts',
    find: 'this.#bodies.assign(request, caller?.user)',
    replace: '',
    breaks: 'One user cannot keep others from transferring blobs.',
    killedBy: [{ file: HTTP, name: '32 blob transfers' }],
  },
  {
    id: 'shared-pools-backups-without-user',
    file: 'packages/kv/src/backup/captures.ts',
    find: 'this.#slots.open(user)',
    replace: 'this.#slots.open(undefined)',
    breaks: 'One admin cannot prevent the backups of others.',
    killedBy: [{ file: HTTP, name: 'unread backups' }],
  },
  {
    id: 'shared-pools-close-does-not-wait',
    file: 'packages/core/src/active-calls.ts',
    find: 'this.#count === 0 || signal',
    replace: 'true || signal',
    breaks: '`store.close()` finishes the calls that have begun.',
    killedBy: [{ file: CLOSE, name: 'each kind' }],
  },
]

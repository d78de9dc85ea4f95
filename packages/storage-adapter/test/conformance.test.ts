// The storage suite on the adapter, with an asynchronous backend that loses uncommitted writes in a crash.
import { storageConformance } from '@quorate/conformance/storage'
import { QuorateError } from '@quorate/core'
import { describe, it } from 'vitest'
import { MemoryDatabase } from './support/memory-database.ts'

storageConformance({
  name: 'backendStorage',
  test: { describe, it },
  create: async () => {
    const database = new MemoryDatabase()
    return {
      storage: () => database.storage(),
      crash: async () => void (database.owner = undefined),
      faults: ['sync', 'no-space'],
      inject(fault) {
        database.beforeCommit = () => {
          throw fault === 'sync' ? new Error('EIO') : new QuorateError('NO_SPACE', 'full')
        }
        return () => void (database.beforeCommit = undefined)
      },
      close: () => database.close(),
    }
  },
})

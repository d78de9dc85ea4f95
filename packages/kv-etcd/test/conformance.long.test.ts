// The published suite on a real etcd: the same checks as for the stores of hosts.
import { kvConformance } from '@quorate/conformance/kv'
import { hasEtcd, startEtcd } from '@quorate/test-support/system/etcd'
import { describe, it } from 'vitest'
import { connect } from '../src/index.ts'

// Needs etcd.
describe.skipIf(!hasEtcd())('on etcd', () => {
  kvConformance({
    name: 'a store on etcd',
    test: { describe, it },
    supports: { shards: false, largeTransactions: false, transactions: true },
    async create() {
      const etcd = await startEtcd()
      const { addresses } = etcd
      const store = await connect({ addresses, prefix: 'suite/', timeoutMs: 60_000 })
      const other = await connect({ addresses, prefix: 'suite/' })
      return {
        store,
        other,
        async close() {
          await store.close()
          await other.close()
          await etcd[Symbol.asyncDispose]()
        },
      }
    },
  })
})

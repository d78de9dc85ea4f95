// The published suite on the stores of this package, embedded and through a client; and each of its broken
// stores fails the check that names its fault.
import { brokenStores, kvChecks, kvConformance } from '@quorate/conformance/kv'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

const supports = {
  shards: true,

  largeTransactions: true,
  transactions: true,
}

kvConformance({
  name: 'a store, embedded and by a client',
  test: { describe, it },
  supports,
  async create() {
    const cluster = await testCluster()
    for (let shard = 0; shard < 4; shard++) await cluster.leader(shard)
    return {
      store: cluster.kv('a'),
      other: await cluster.client(['client:b']),
      close: () => cluster.close(),
    }
  },
})

describe('a broken store fails its check', () => {
  let cluster: TestCluster
  beforeAll(async () => {
    cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  })
  afterAll(() => cluster.close())

  it.each(brokenStores.map((broken, at) => [broken.name, broken, at] as const))(
    '%s',
    async (_name, { breaks, fails }, at) => {
      const store = breaks(cluster.kv('a'))
      const check = kvChecks.find(({ name }) => name === fails)
      const run = check?.run({ store, other: store, supports, prefix: `broken-${at}/` })
      await expect(run).rejects.toBeInstanceOf(Error)
    },
  )

  it('and each check has one', () => {
    const failing = brokenStores.map(({ fails }) => fails)
    expect(kvChecks.map(({ name }) => name).filter((name) => !failing.includes(name))).toEqual([])
  })
})

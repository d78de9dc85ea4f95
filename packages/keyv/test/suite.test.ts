// The suite that Keyv's authors publish for storage adapters, as it is, on one store for all its tests.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import type { HostedKv } from '@quorate/kv'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { KeyvStore } from '../src/index.ts'

let cluster: TestCluster
let kv: HostedKv

vitest.beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  kv = cluster.kv('a')
})

vitest.afterAll(() => cluster.close())

vitest.describe("Keyv's own suite for adapters", () => {
  keyvTestSuite(vitest, Keyv, () => new KeyvStore(kv))
})

vitest.describe("Keyv's own suite for iterators", () => {
  keyvIteratorTests(vitest, Keyv, () => new KeyvStore(kv))
})

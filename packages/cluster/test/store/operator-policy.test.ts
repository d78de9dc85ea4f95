// The policy `allowOperator` of `serveStores`, on simulated hosts.
import { expect, test } from 'vitest'
import { connectStore, defineStore, hostStore, serveStores, storeAdmin } from '../../src/index.ts'
import type { Cluster, ServeStoresOptions } from '../../src/index.ts'
import { connectByName } from '../../src/internal.ts'
import { listenerOf, simulated } from '../support/world.ts'

const notes = defineStore({
  name: 'notes',
  shards: 1,
  perKey: { text: '' },
  commands: { set: (note, text: string) => void (note.text = text) },
})

type Policies = Pick<ServeStoresOptions, 'allow' | 'allowOperator' | 'allowRecords'>

const serving =
  (policies: Policies, listsStores = false) =>
  async (cluster: Cluster) => {
    const store = hostStore(cluster, notes)
    const stores = listsStores ? [store] : undefined
    await serveStores({ cluster, stores, listener: listenerOf(cluster), ...policies })
    return { store }
  }

test('without stores, allowOperator decides on calls, timers and records of every store', () => {
  let isOperator = true
  return simulated(serving({ allowOperator: () => isOperator }), async ({ sim }) => {
    const { clock, random, dialer } = sim.client('client')
    const { client, timers } = await connectByName('notes', ['a'], {
      clock,
      random,
      dialer,
    })
    const typed = await connectStore(notes, 'a', { clock, random, dialer })
    const outcomes = () =>
      Promise.all(
        [
          typed.key('k').set('text'),
          timers.list({ limit: 1 }, 5_000),
          storeAdmin(client).getRecord('k'),
        ].map((request) =>
          request.then(
            () => 'allowed',
            ({ code }: { code: string }) => code,
          ),
        ),
      )
    expect(await outcomes()).toEqual(['allowed', 'allowed', 'allowed'])
    isOperator = false
    expect(await outcomes()).toEqual(['UNAUTHORIZED', 'UNAUTHORIZED', 'UNAUTHORIZED'])
    await Promise.all([client.close(), typed.close()])
  })
})

test('a narrower policy takes precedence over allowOperator', () =>
  simulated(
    serving({ allowOperator: () => true, allowRecords: () => false }, true),
    async ({ sim }) => {
      const { clock, random, dialer } = sim.client('client')
      const { client } = await connectByName('notes', ['a'], { clock, random, dialer })
      await expect(storeAdmin(client).getRecord('k')).rejects.toMatchObject({
        code: 'UNAUTHORIZED',
      })
      await client.close()
    },
  ))

test('a server for applications must list its stores', () =>
  simulated(
    async (cluster) => ({ cluster }),
    async ({ on }) => {
      const yes = (): boolean => true
      for (const policies of [{}, { allow: yes }, { allow: yes, allowOperator: yes }]) {
        const { cluster } = on('a').part
        const starting = serveStores({ cluster, listener: listenerOf(cluster), ...policies })
        await expect(starting).rejects.toThrow('stores must be an array')
      }
    },
  ))

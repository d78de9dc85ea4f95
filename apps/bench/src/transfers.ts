// Transfers between accounts through three processes on loopback, across shards and within one, beside etcd.
//
//   bench transfers [--seconds 0.8] [--rounds 7] [--clients 64] [--accounts 10000,10] [--warm-up 2.5] [--consensus raft]
//                   [--methods atomically,transact] [--shards 16] [--seed 1] [--port 17400] [--dir DIRECTORY]
import { parseArgs } from 'node:util'
import { createRandom } from '@quorate/core'
import { comparisonOptions, etcdCluster, onPorts } from './durable-puts/compare.ts'
import type { StartCluster } from './durable-puts/compare.ts'
import type { MeasuredEtcd } from './durable-puts/etcd.ts'
import { startQuorate } from './durable-puts/quorate.ts'
import type { MeasuredHosts } from './durable-puts/quorate.ts'
import { record } from './record.ts'
import { alternate, summarise, withStores } from './slices.ts'
import type { Bank } from './transfers/banks.ts'
import { etcdBank, quorateBank, separateClients } from './transfers/banks.ts'
import { Ledger } from './transfers/ledger.ts'

interface Contender {
  readonly store: string
  readonly method: string
  readonly prefix: string
  readonly bank: Bank
}

const ETCD_METHOD = 'read, then Txn'
const SEPARATE = ', separate clients'
const { values } = parseArgs({
  options: {
    ...comparisonOptions,
    shards: { type: 'string', default: '16' },
    'warm-up': { type: 'string', default: '2.5' },
    clients: { type: 'string', default: '64' },
    accounts: { type: 'string', default: '10000,10' },
    methods: { type: 'string', default: 'atomically,transact' },
    seed: { type: 'string', default: '1' },
  },
})
const settings = {
  clients: Number(values.clients),
  rounds: Number(values.rounds),
  seconds: Number(values.seconds),
  warmUp: Number(values['warm-up']),
  seed: Number(values.seed),
}
const quorate: StartCluster<MeasuredHosts | MeasuredEtcd> = (directory, port, connections) =>
  startQuorate(directory, port, {
    consensus: values.consensus,
    shards: Number(values.shards),
    connections,
  })
const starts = onPorts([quorate, ...etcdCluster()], Number(values.port), settings.clients)
await withStores(starts, values.dir, async (stores) => {
  const contenders = stores.flatMap((store) =>
    'client' in store ? onQuorate(store) : onEtcd(store),
  )
  const rows: object[] = []
  for (const accounts of values.accounts.split(','))
    rows.push(...(await measure(contenders, Number(accounts))))
  console.table(rows)
  console.log(`seed ${settings.seed}; all balances match the acknowledged transfers`)
  record(values.record ?? 'transfers', { ...settings, rows })
})

function onQuorate({ name: store, client, clients }: MeasuredHosts): Contender[] {
  const shared = (['atomically', 'transact'] as const).flatMap((method) => {
    if (!values.methods.split(',').includes(method)) return []
    const bank = quorateBank(client, method)
    return [
      { store, bank, method: `${method} across shards`, prefix: method },
      { store, bank, method: `${method} in one shard`, prefix: `{${method}}` },
    ]
  })
  const bank = separateClients(clients.map((each) => quorateBank(each, 'atomically')))
  return [
    ...shared,
    { store, bank, method: `atomically across shards${SEPARATE}`, prefix: 'separate' },
  ]
}

function onEtcd({ name: store, session, sessions }: MeasuredEtcd): Contender[] {
  const bank = separateClients(sessions.map(etcdBank))
  return [
    { store, bank, method: ETCD_METHOD + SEPARATE, prefix: 'separate' },
    { store, bank: etcdBank(session), method: ETCD_METHOD, prefix: 'accounts' },
  ]
}

async function measure(contenders: readonly Contender[], accounts: number): Promise<object[]> {
  const { clients, rounds, seconds, warmUp, seed } = settings
  const cases = contenders.map(({ bank, prefix }) => ({
    bank,
    ledger: new Ledger(`${prefix}/${accounts}/`, accounts, createRandom(seed)),
  }))
  for (const { ledger, bank } of cases) await ledger.open(bank)
  for (const { ledger, bank } of cases) await ledger.measure(bank, clients, warmUp)
  const slices = await alternate(cases, rounds, ({ ledger, bank }) =>
    ledger.measure(bank, clients, seconds),
  )
  for (const { ledger, bank } of cases) await ledger.verify(bank)
  return contenders.map(({ store, method }, at) => {
    const peer = ETCD_METHOD + (method.endsWith(SEPARATE) ? SEPARATE : '')
    const etcd = slices[contenders.findIndex((other) => other.method === peer)]
    return { store, method, accounts, ...summarise(slices[at]!, etcd) }
  })
}

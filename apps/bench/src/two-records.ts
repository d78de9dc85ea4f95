// A command that changes two records through `this.call`, beside a plain command that changes one.
// The host and the callers share one process, so that no network hides the difference.
import { parseArgs } from 'node:util'
import { defineStore, openStore } from 'quorate'
import { inParallel } from './records-on-disk/tickets.ts'
import { median, record, round } from './record.ts'
import { alternate, quartiles, withStores } from './slices.ts'

const CALLERS = 256
const TAGS = 100
const WARM_UP_ROUNDS = 5

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '10000' },
    commands: { type: 'string', default: '5000' },
    rounds: { type: 'string', default: '21' },
  },
})
const [records, commands] = [Number(values.records), Number(values.commands)]

const accounts = defineStore({
  name: 'accounts',
  shards: 16,
  perKey: { cents: 0 },
  commands: {
    deposit: (account, cents: number) => void (account.cents += cents),
    transfer(account, to: string, cents: number): void {
      account.cents -= cents
      this.call(to).deposit(cents)
    },
  },
  queries: { cents: (account) => account.cents },
})

/** Accounts whose numbers differ by `TAGS` share a hash tag. */
function keyOf(number: number): string {
  const at = number % records
  return `{tenant-${at % TAGS}}/${at}`
}

async function open(data: string, storage: 'memory' | 'disk') {
  const store = await openStore({ data, stores: [accounts], records: storage })
  await store.ready()
  return { client: store.use(accounts), stop: () => store.close() }
}

async function measure({ client }: Awaited<ReturnType<typeof open>>): Promise<object> {
  let [calls, deposits] = [0, 0]
  const plain = (at: number): Promise<unknown> =>
    client
      .key(keyOf(at))
      .deposit(1)
      .then(() => deposits++)
  const two = (at: number): Promise<unknown> => client.key(keyOf(at)).transfer(keyOf(at + TAGS), 1)
  function repeat(count: number, call: typeof plain): Promise<void> {
    const end = calls + count
    return inParallel(CALLERS, async () => {
      while (calls < end) await call(calls++ * 7_919)
    })
  }
  async function slice(call: typeof plain): Promise<Record<'cpuUs' | 'us', number>> {
    const [cpu, began] = [process.cpuUsage(), performance.now()]
    await repeat(commands, call)
    const { user, system } = process.cpuUsage(cpu)
    return {
      cpuUs: (user + system) / commands,
      us: (1_000 * (performance.now() - began)) / commands,
    }
  }
  await repeat(records, plain)
  await alternate([plain, two], WARM_UP_ROUNDS, slice)
  const sides = await alternate([plain, two, plain], Number(values.rounds), slice)

  let total = 0
  for await (const [, cents] of client.each().cents()) total += cents
  if (total !== deposits) throw new Error(`the accounts hold ${total} of ${deposits} cents`)
  const [plainCpuUs, twoRecordsCpuUs] = sides.map((slices) =>
    round(median(slices.map(({ cpuUs }) => cpuUs))),
  )
  return {
    plainCpuUs,
    twoRecordsCpuUs,
    cpuRatio: quartiles(sides[1]!, sides[0]!, 'cpuUs'),
    timeRatio: quartiles(sides[1]!, sides[0]!, 'us'),
    controlCpuRatio: quartiles(sides[2]!, sides[0]!, 'cpuUs'),
  }
}

if (records % TAGS !== 0 || records <= TAGS)
  throw new Error(`--records must be a multiple of ${TAGS} above ${TAGS}, got ${values.records}`)
const results: Record<string, unknown> = { records, commands, callers: CALLERS }
// One store runs at a time, because the CPU time is that of the whole process.
for (const storage of ['memory', 'disk'] as const)
  await withStores([(data) => open(data, storage)], undefined, async ([store]) => {
    results[storage] = await measure(store!)
  })
console.log(results)
record('two-records', results)

// Calls of a `perKey` store from another process, beside the same store in other systems. Needs Linux.
//
//   bench calls --install                  installs Restate and workerd, and measures nothing
//   bench calls [--part one-host]          beside Restate and workerd
//   bench calls --part three-hosts         beside three nodes of Restate
//   bench calls --part hosts               three hosts, beside one leader zone and the checkout of --baseline
//   all:        [--systems NAME,…] [--loads NAME,…] [--baseline CHECKOUT] [--records N] [--rounds 3] [--seconds 2]
//               [--warm-up 10] [--sync-delay MS] [--peers DIRECTORY] [--port 31400] [--seed 1] [--record NAME]
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { checkInteger } from '@quorate/core/internal'
import { LOADS, runCallers } from './calls/callers.ts'
import type { LoadName, Target } from './calls/callers.ts'
import { PEER_VERSIONS, installPeers, restate, workerd } from './calls/peers.ts'
import { quorate } from './calls/quorate.ts'
import { Side } from './calls/side.ts'
import type { Slice, System } from './calls/side.ts'
import { median, record, round } from './record.ts'
import { alternate, ratio, withStores } from './slices.ts'

const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url))
/** Enough for the listeners of three nodes of Restate. */
const PORTS_PER_SYSTEM = 10

const { values } = parseArgs({
  options: {
    install: { type: 'boolean' },
    part: { type: 'string', default: 'one-host' },
    systems: { type: 'string' },
    loads: { type: 'string' },
    baseline: { type: 'string' },
    records: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    'warm-up': { type: 'string', default: '10' },
    'sync-delay': { type: 'string' },
    peers: { type: 'string', default: join(homedir(), '.cache', 'quorate', 'peers') },
    port: { type: 'string', default: '31400' },
    seed: { type: 'string', default: '1' },
    record: { type: 'string' },
    callers: { type: 'string' },
  },
})

/** The systems of a comparison, of which the first is the reference of all ratios, and its loads. */
interface Part {
  readonly systems: Readonly<Record<string, System>>
  readonly loads: readonly LoadName[]
}

/** workerd keeps several files open per object, and would exceed the usual limit with more. */
const RECORDS = values.records ?? (values.part === 'one-host' ? '4000' : '10000')

const peers = resolve(values.peers)
const PARTS: Readonly<Record<string, Part>> = {
  'one-host': {
    systems: {
      quorate: quorate(CHECKOUT, 1),
      disk: quorate(CHECKOUT, 1, { flags: ['--records', 'disk'] }),
      http: quorate(CHECKOUT, 1, { protocol: 'quorate-http' }),
      restate: restate(peers, 1),
      workerd: workerd(peers),
    },
    loads: ['commands', 'hot-commands', 'one-command', 'queries', 'hot-queries', 'one-query'],
  },
  'three-hosts': {
    systems: { quorate: quorate(CHECKOUT, 3), restate: restate(peers, 3) },
    loads: ['commands', 'one-command', 'queries'],
  },
  hosts: {
    systems: {
      ...(values.baseline !== undefined && { baseline: quorate(resolve(values.baseline), 3) }),
      quorate: quorate(CHECKOUT, 3),
      'leader-zone': quorate(CHECKOUT, 3, { hasLeaderZone: true }),
    },
    loads: ['commands', 'shared-commands', 'one-command'],
  },
}

function chosen<Name extends string>(flag: string, text: string, known: readonly Name[]): Name[] {
  const names = text.split(',') as Name[]
  if (names.every((name) => known.includes(name))) return names
  throw new Error(`--${flag} must be among ${known.join(', ')}, got "${text}"`)
}

async function measureLoad(sides: readonly Side[], load: LoadName): Promise<object[]> {
  const seconds = Number(values.seconds)
  for (const side of sides) await side.slice(load, seconds / 2)
  const all = await alternate(sides, Number(values.rounds), (side) => side.slice(load, seconds))
  return all.map((own, at) => {
    const of = (figure: keyof Slice): number => round(median(own.map((slice) => slice[figure])))
    const to = (figure: keyof Slice): string => (at === 0 ? '' : ratio(own, all[0]!, figure))
    return {
      load,
      system: sides[at]!.name,
      perSecond: of('perSecond'),
      p50Ms: of('p50Ms'),
      p99Ms: of('p99Ms'),
      serverUs: of('serverUs'),
      rateRatio: to('perSecond'),
      serverRatio: to('serverUs'),
      withCallersRatio: to('totalUs'),
    }
  })
}

async function measure(sides: readonly Side[], loads: readonly LoadName[]): Promise<void> {
  const delayMs = values['sync-delay'] && checkInteger('--sync-delay', +values['sync-delay'], 1)
  for (const side of sides) await side.slice('hot-commands', Number(values['warm-up']))
  if (delayMs) for (const side of sides) await side.delaySyncs(delayMs)
  const rows = []
  for (const load of loads) rows.push(...(await measureLoad(sides, load)))
  console.table(rows)
  const ends = []
  for (const side of sides) {
    const residentMiB = round(side.residentMiB())
    const restartSeconds = round(await side.restart())
    ends.push({ system: side.name, residentMiB, restartSeconds, ...(await side.ask('verify')) })
  }
  console.table(ends)
  const { rounds, seconds, seed } = values
  const settings = { records: RECORDS, rounds, seconds, seed, delayMs, peers: PEER_VERSIONS }
  const isWhole = (values.systems ?? values.loads ?? delayMs) === undefined
  const name = values.record ?? (isWhole ? `calls-${values.part}` : undefined)
  if (name !== undefined) record(name, { ...settings, rows, ends })
}

async function run(): Promise<void> {
  const part = PARTS[chosen('part', values.part, Object.keys(PARTS))[0]!]!
  const known = Object.keys(part.systems)
  const names = chosen('systems', values.systems ?? known.join(), known)
  const loads = chosen('loads', values.loads ?? part.loads.join(), Object.keys(LOADS) as LoadName[])
  const records = checkInteger('--records', Number(RECORDS), 100)
  const seed = checkInteger('--seed', Number(values.seed), 0)
  const starts = names.map((name, at) => (directory: string) => {
    const port = checkInteger('--port', Number(values.port), 1) + PORTS_PER_SYSTEM * at
    return Side.start(name, part.systems[name]!, { directory, port, records, seed })
  })
  console.log(`seed ${seed}; ratios are to ${names[0]}; serverUs is CPU time per call`)
  await withStores(starts, undefined, (sides) => measure(sides, loads))
}

if (values.callers !== undefined) runCallers(JSON.parse(values.callers) as Target)
else if (values.install === true) installPeers(peers)
else await run()

// What `top` shows, as lines of text: a function of two looks at the cluster and of the size of the terminal. Names
// come from hosts, so every line is made harmless before a terminal gets it.
import { stateVersions, storeProblems, storeRates, storesOf } from '../../membership/stores.ts'
import { counted, printable, table } from '../../output/report.ts'
import type { Distribution } from './metrics-text.ts'
import { quantile } from './metrics-text.ts'
import type { Sample } from './sample.ts'
import { activityOf, ratesOf } from './sample.ts'

export interface Line {
  readonly text: string
  /** How it stands out where there are colours: the titles of columns, or what needs attention. */
  readonly mark?: 'title' | 'problem' | undefined
}

/** How much room there is. */
export interface Room {
  readonly columns: number
  readonly rows: number
  /** The shard at the top, of those in order. */
  readonly first: number
}

const NONE = '–'

/** A whole frame: of all shards without room, and otherwise of those that fit. */
export function frameOf(before: Sample, now: Sample, room?: Room): readonly Line[] {
  const head = [
    ...summaryOf(before, now),
    { text: '' },
    ...hostsOf(before, now),
    { text: '' },
    ...storeLinesOf(before, now),
  ]
  const [title, ...shards] = shardsOf(before, now)
  const lines = [...head, ...(title === undefined ? [] : [title]), ...shards]
  if (room === undefined) return lines
  const free = Math.max(0, room.rows - head.length - 2)
  const first = Math.max(0, Math.min(room.first, shards.length - free))
  const shown = shards.slice(first, first + free)
  const rest =
    shards.length > shown.length ? `, shards ${first + 1} to ${first + shown.length}` : ''
  const keys = { text: `q ends, ↑ and ↓ scroll${rest}` }
  const fitting = [...head, ...(title === undefined ? [] : [title]), ...shown].slice(
    0,
    room.rows - 1,
  )
  return [...fitting, keys].map((line) => ({ ...line, text: cut(line.text, room.columns) }))
}

function summaryOf(before: Sample, now: Sample): readonly Line[] {
  const { cluster, hosts, shards } = now.status
  const up = hosts.filter(({ reachable }) => reachable).length
  const keys = shards.reduce((sum, shard) => sum + shard.keys, 0)
  const rate = [...ratesOf(before, now).values()].reduce((sum, each) => sum + each, 0)
  const parts = [`${up} of ${counted(hosts.length, 'host')} up`, counted(shards.length, 'shard')]
  const leaderless = shards.filter(({ leader }) => leader === undefined).length
  const short = shards.filter(({ underReplicated }) => underReplicated).length
  const problems = [
    ...(leaderless > 0 ? [`${leaderless} without a leader`] : []),
    ...(short > 0 ? [`${short} with too few replicas`] : []),
  ]
  return [
    line(
      `cluster ${cluster}: ${[...parts, counted(keys, 'key'), `${number(rate)} requests/s`].join(', ')}`,
    ),
    problems.length === 0
      ? line('every shard has a leader and all of its replicas')
      : line(`shards: ${problems.join(', ')}`, 'problem'),
  ]
}

function hostsOf(before: Sample, now: Sample): readonly Line[] {
  const seconds = (now.atMs - before.atMs) / 1_000
  const rows = now.status.hosts.map(({ id, reachable, leads, replicas }) => {
    const activity = activityOf(id, before, now)
    const known =
      activity === undefined
        ? Array.from({ length: 6 }, () => NONE)
        : [
            ...speedOf(activity.reads, seconds),
            ...speedOf(activity.writes, seconds),
            `${Math.round(activity.cpu * 100)} %`,
            `${Math.round(activity.memoryBytes / 1_048_576)} MiB`,
          ]
    const state = reachable ? 'up' : 'does not answer'
    return [id, state, String(leads), String(replicas), ...known]
  })
  const title = 'host,state,leads,replicas,reads/s,p99 ms,writes/s,p99 ms,cpu,memory'.split(',')
  return tableOf(title, rows, (at) => now.status.hosts[at]?.reachable === false)
}

/** How many in a second, and what 99 of 100 do not exceed, in milliseconds. */
function speedOf(distribution: Distribution, seconds: number): readonly string[] {
  const count = distribution.buckets.at(-1)?.[1] ?? 0
  const bound = quantile(distribution, 0.99)
  return [number(count / seconds), bound === undefined ? NONE : `≤ ${number(bound * 1_000)}`]
}

function storeLinesOf(before: Sample, now: Sample): readonly Line[] {
  const stores = storesOf(now.status)
  if (stores.length === 0) return []
  const rows = stores.map((set) => {
    const rates = storeRates(set, before.status, (now.atMs - before.atMs) / 1_000)
    const { name, shards, unavailable, leaders, bytes, store } = set
    return [
      name,
      stateVersions(store),
      `${shards}${unavailable.length > 0 ? ` (${unavailable.length} unavailable)` : ''}`,
      String(bytes),
      ...[rates.commands, rates.queries, rates.errors].map(number),
      Object.entries(leaders)
        .map(([id, count]) => `${id}:${count}`)
        .join(' '),
    ]
  })
  const title = 'store,version,shards,bytes,commands/s,queries/s,errors/s,leaders'.split(',')
  const troubled = stores.map((set) => set.unavailable.length + set.underReplicated.length > 0)
  return [
    ...tableOf(title, rows, (at) => troubled[at] === true),
    ...storeProblems(now.status).map((problem) => line(problem, 'problem')),
    { text: '' },
  ]
}

function shardsOf(before: Sample, now: Sample): readonly Line[] {
  const rates = ratesOf(before, now)
  const { shards } = now.status
  const rows = shards.map(({ shard, leader, term, keys, bytes, voters, underReplicated }) => [
    String(shard),
    leader ?? 'none',
    String(term),
    String(keys),
    String(bytes),
    number(rates.get(shard) ?? 0),
    voters.join(' ') + (underReplicated ? ' (too few answer)' : ''),
  ])
  const title = ['shard', 'leader', 'term', 'keys', 'bytes', 'requests/s', 'voters']
  const isWorse = (at: number): boolean =>
    shards[at]?.leader === undefined || shards[at]?.underReplicated === true
  return tableOf(title, rows, isWorse)
}

function tableOf(
  title: readonly string[],
  rows: readonly (readonly string[])[],
  isProblem: (row: number) => boolean,
): readonly Line[] {
  return table([title, ...rows]).map((text, at) =>
    line(text, at === 0 ? 'title' : isProblem(at - 1) ? 'problem' : undefined),
  )
}

function line(text: string, mark?: Line['mark']): Line {
  return { text: printable(text), mark }
}

/** Two digits that count: rates and times are no more exact. */
function number(value: number): string {
  return value >= 10 || value === 0 ? String(Math.round(value)) : value.toPrecision(2)
}

/** A line that a terminal does not break. */
function cut(text: string, columns: number): string {
  const characters = Array.from(text)
  return characters.length <= columns ? text : `${characters.slice(0, columns - 1).join('')}…`
}

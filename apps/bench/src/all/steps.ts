// The suites and arguments behind the published figures. A shell expands RELEASE_0_3 and RELEASE_0_4, which name built
// checkouts of those releases.

/** The arguments of `bench` for each step, by the step's name. */
export type Steps = Readonly<Record<string, string>>

const SLICES = '--rounds 5 --seconds 0.5'
/** A difference of a few percent needs many rounds, and only two clusters, so that both are idle for equally long. */
const BASELINE =
  '--baseline "$RELEASE_0_4" --peers none --consensus raft --seconds 0.2 --rounds 100'
const GROWTH = 'growth --megabytes 150 --hash-megabytes 50'

/** The default run, in the order of the performance page. */
export const STEPS: Steps = {
  'first-calls': 'first-calls --rounds 5 --seconds 0.2',
  puts: `durable-puts ${SLICES} --warm-up 10`,
  connections: `durable-puts ${SLICES} --warm-up 8 --consensus raft --peers etcd --clients 64 --connections 64 --record durable-puts-connections`,
  reads: `reads ${SLICES} --warm-up 6 --clients 64`,
  'puts-baseline-auto': `durable-puts ${BASELINE} --warm-up 14 --shards auto --record durable-puts-baseline-auto`,
  'puts-baseline-16': `durable-puts ${BASELINE} --warm-up 14 --shards 16 --record durable-puts-baseline-16`,
  'reads-baseline-auto': `reads ${BASELINE} --warm-up 6 --clients 64 --shards auto --record reads-baseline-auto`,
  'reads-baseline-16': `reads ${BASELINE} --warm-up 6 --clients 64 --shards 16 --record reads-baseline-16`,
  'light-load': 'light-load --rounds 5 --calls 15',
  transfers: 'transfers --rounds 3 --seconds 0.6 --warm-up 2.5 --methods atomically',
  embedded: 'embedded --rounds 5 --seconds 0.12 --warm-up 0.5',
  topics: 'topics 20 --rounds 3 --seconds 0.4 --warm-up 6',
  watches: 'watches --seconds 0.25 --idle 3 --warm-up 4',
  locks: 'locks --seconds 1 --warm-up 5 --rounds 1',
  'redis-clients': 'redis-clients --requests 3000 --rounds 1',
  sqlite: 'sqlite --slice-ms 150',
  'growth-memory-random': `${GROWTH} --seconds 0`,
  'live-swap': 'live-swap',
  'live-swap-overhead': 'live-swap --overhead --rounds 6',
  'slow-disk': 'slow-disk --seconds 12',
  'custom-store': 'custom-store --megabytes 50',
  'custom-store-baseline': 'custom-store --baseline "$RELEASE_0_3/packages/quorate/dist/index.js"',
  'per-key': 'per-key --records 30000 --rounds 3',
  restart: 'restart --baseline "$RELEASE_0_4" --rounds 2',
  'resident-memory': 'resident-memory',
  'large-puts': 'large-puts',
  'disk-writes': 'disk-writes --rows small,large --keys 300000 --values 1000',
}

/** Slow variants, and the figures of other pages. These steps run only by name, or with `--long`. */
export const LONG_STEPS: Steps = {
  'growth-memory-ascending': `${GROWTH} --seconds 0 --keys ascending --resize`,
  'growth-disk-random': `${GROWTH} --seconds 50 --state disk`,
  'growth-disk-ascending': `${GROWTH} --seconds 0 --state disk --keys ascending`,
  'hung-disk': 'slow-disk --seconds 12 --sync-ms 600000 --consensus paxos',
  'custom-store-small-rows': 'custom-store --row-bytes 100',
  ring: 'ring',
  'idle-groups': 'idle-groups',
  'round-trips': 'round-trips',
  'large-cluster': 'large-cluster --hosts 50 --shards 1200',
}

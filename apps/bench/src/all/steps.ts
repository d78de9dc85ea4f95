// The suites and arguments behind the published figures.

/** The arguments of `bench` for each step, by the step's name. */
export type Steps = Readonly<Record<string, string>>

const SLICES = '--rounds 5 --seconds 0.5'
const GROWTH = 'growth --megabytes 150 --hash-megabytes 50'

/** The steps of the default run. */
export const STEPS: Steps = {
  failover: 'failover --kills 9',
  'shard-failover': 'shard-failover',
  ring: 'ring',
  'consensus-step': 'consensus-step',
  log: 'log',
  sqlite: 'sqlite --slice-ms 150',
  transport: 'transport',
  puts: `durable-puts ${SLICES} --warm-up 10`,
  connections: `durable-puts ${SLICES} --warm-up 10 --consensus raft --peers etcd --clients 64 --connections 64 --record durable-puts-connections`,
  reads: `reads ${SLICES} --warm-up 10 --clients 64`,
  'light-load': 'light-load',
  transfers: 'transfers --rounds 3 --seconds 0.6 --warm-up 10 --methods atomically',
  embedded: 'embedded --rounds 5 --seconds 0.12 --warm-up 0.5',
  topics: 'topics 20 --rounds 3 --seconds 0.4 --warm-up 10',
  watches: 'watches --seconds 0.25 --idle 3 --warm-up 10',
  'watch-start': 'watch-start',
  locks: 'locks --seconds 1 --warm-up 10 --rounds 1',
  'redis-clients': 'redis-clients --requests 3000 --rounds 1',
  'growth-memory-random': `${GROWTH} --seconds 0`,
  'live-swap': 'live-swap',
  reshard: 'reshard',
  'restart-traffic': 'restart-traffic',
  'custom-store': 'custom-store --megabytes 50',
  'per-key': 'per-key --records 30000 --rounds 3',
  each: 'each --rounds 3',
  restart: 'restart --rounds 2',
  'resident-memory': 'resident-memory',
}

/** Slow variants, and the figures of other pages. These steps run only by name, or with `--long`. */
export const LONG_STEPS: Steps = {
  'growth-memory-ascending': `${GROWTH} --seconds 0 --keys ascending --resize`,
  'growth-disk-random': `${GROWTH} --seconds 50 --state disk`,
  'growth-disk-ascending': `${GROWTH} --seconds 0 --state disk --keys ascending`,
  'custom-store-small-rows': 'custom-store --row-bytes 100',
  'records-on-disk': 'records-on-disk',
  'records-on-disk-cluster': 'records-on-disk --parts cluster',
  'records-on-disk-10m':
    'records-on-disk --records 10000000 --timeout 7200 --record records-on-disk-10m',
  bulk: 'bulk --records 300000',
  'bulk-rebuild': 'bulk --records 300000 --hosts 3 --operations rebuild --record bulk-rebuild',
  'idle-groups': 'idle-groups',
  'round-trips': 'round-trips',
  'large-cluster': 'large-cluster --hosts 50 --shards 1200',
}

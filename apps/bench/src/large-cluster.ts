// A large simulated cluster loses a host and then a zone: repair times, the size of the shard map, and idle traffic.
import { parseArgs } from 'node:util'
import { loseHostAndZone } from './large-cluster/scenario.ts'
import { record, round } from './record.ts'

const { values } = parseArgs({
  options: {
    hosts: { type: 'string', default: '100' },
    shards: { type: 'string', default: '4000' },
    moves: { type: 'string', default: '512' },
    'moves-per-host': { type: 'string', default: '8' },
    seed: { type: 'string', default: '1' },
  },
})

function integer(name: keyof typeof values, min: number): number {
  const value = Number(values[name])
  if (Number.isSafeInteger(value) && value >= min) return value
  throw new RangeError(`--${name} must be an integer of at least ${min}, got ${values[name]}`)
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return round((user + system) / 1e6)
}

const size = {
  hosts: integer('hosts', 7),
  shards: integer('shards', 1),
  moves: integer('moves', 1),
  movesPerHost: integer('moves-per-host', 1),
  seed: integer('seed', 0),
}
const figures = await loseHostAndZone(size, (line) =>
  console.error(`${line} (${cpuSeconds()} s of CPU)`),
)
const results = { ...size, ...figures, cpuSeconds: cpuSeconds() }
console.log(results)
record('large-cluster', results)

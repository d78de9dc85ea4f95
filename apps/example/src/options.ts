// Reads the flags, and validates the parts that the flags or the page choose.
import { parseArgs } from 'node:util'
import { QuorateError } from '@quorate/core'
import { storages } from './compose.ts'
import { ALGORITHMS, type Choice, type StorageName } from './setup.ts'

const PARTS = { consensus: [...ALGORITHMS], storage: Object.keys(storages) }
const USAGE = `Usage: npm run example -- [--consensus raft|paxos] [--storage fs|memory|sqlite]
                          [--port 7600] [--data .quorate/example]`

export function fail(error: Error): never {
  console.error(`${error.message}\n\n${USAGE}`)
  process.exit(1)
}

export function oneOf(what: string, value: string, allowed: string[]): string {
  if (allowed.includes(value)) return value
  throw new QuorateError('INVALID_ARGUMENT', `${what} must be ${allowed.join('|')}, got "${value}"`)
}

/** Returns why a storage cannot be used. Making a storage touches no file, but reports a missing driver. */
export function obstacleTo(storage: StorageName): string | undefined {
  try {
    storages[storage]('unused')
    return undefined
  } catch (error) {
    if (storage !== 'sqlite') throw error
    return 'SQLite has no driver: run npm run setup:sqlite, or use Node 22.13 or later.'
  }
}

export function choiceOf(input: Record<string, string>): Partial<Choice> {
  for (const [part, name] of Object.entries(input)) {
    oneOf('the part', part, Object.keys(PARTS))
    oneOf(part, name, PARTS[part as keyof Choice])
  }
  const obstacle = input.storage && obstacleTo(input.storage as StorageName)
  if (obstacle) throw new QuorateError('NOT_SUPPORTED', obstacle)
  return input
}

async function readFlags() {
  const text = { type: 'string' } as const
  const flags = parseArgs({ options: { consensus: text, storage: text, port: text, data: text } })
  const { port = '7600', data, ...wanted } = flags.values
  if (!/^\d+$/.test(port) || Number(port) > 65_535) throw new Error('--port must be 0 to 65535')
  return { port: Number(port), data: data || '.quorate/example', wanted: choiceOf(wanted) }
}

if (process.argv.includes('--help')) {
  console.log(USAGE)
  process.exit()
}
export const { port, data, wanted } = await readFlags().catch(fail)

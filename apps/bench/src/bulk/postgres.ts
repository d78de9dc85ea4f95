// The same operations on one PostgreSQL server, which listens only on a Unix socket in its directory.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { chownSync, existsSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { stopChildren } from '../durable-puts/etcd.ts'
import { progress } from '../records-on-disk/process.ts'
import { cpuTicks, endedChildrenTicks } from '../watches/cpu.ts'
import { US_PER_TICK } from './report.ts'
import type { Slice } from './report.ts'
import { writeLines } from './tickets.ts'
import type { Data } from './tickets.ts'

const DEBIAN = '/usr/lib/postgresql'
/** The server needs a moment to reap the process of a closed connection. */
const REAP_MS = 300

/** The directory of the programs and the server's version, if PostgreSQL is installed. */
export function findPostgres(): { bin: string; name: string } | undefined {
  const newest = Math.max(0, ...(existsSync(DEBIAN) ? readdirSync(DEBIAN).map(Number) : []))
  const bin = process.env.PG_BIN ?? join(DEBIAN, String(newest), 'bin')
  if (!existsSync(join(bin, 'postgres'))) return undefined
  const version = execFileSync(join(bin, 'postgres'), ['--version'], { encoding: 'utf8' })
  return { bin, name: `PostgreSQL ${/\d[\d.]*/.exec(version)?.[0]}` }
}

/** The server refuses to run as root. */
function ownerOf(directory: string): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {}
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']))
  const owner = { uid: id('-u'), gid: id('-g') }
  chownSync(directory, owner.uid, owner.gid)
  return owner
}

function serverTicks(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  const running = [pid, ...children.map(Number)].map(cpuTicks)
  return running.reduce((sum, ticks) => sum + ticks, endedChildrenTicks(pid))
}

/** Counts the CPU time of the server and of its clients. */
export async function measurePostgres(bin: string, data: Data, directory: string): Promise<Slice> {
  const env = { PGHOST: directory, PGDATABASE: 'postgres', LANG: 'C' }
  const options = { ...ownerOf(directory), cwd: directory, env }
  const run = (program: string, ...args: string[]): string =>
    execFileSync(join(bin, program), args, { ...options, encoding: 'utf8', stdio: 'pipe' })
  const sql = (...commands: string[]): string =>
    run('psql', '-qAtX', '-v', 'ON_ERROR_STOP=1', ...commands.flatMap((one) => ['-c', one]))
  writeLines(data, join(directory, 'rows'), (key, ticket) => `${key}\t${JSON.stringify(ticket)}`)
  run('initdb', '-D', 'data', '--no-sync')
  // Without autovacuum, no process of the server ends while its CPU time is read.
  const flags = ['-D', 'data', '-k', directory, '-h', '', '-c', 'autovacuum=off']
  const server = spawn(join(bin, 'postgres'), flags, { ...options, stdio: 'ignore' })
  const slice: Slice = {}

  async function timed(operation: string, step: () => unknown): Promise<void> {
    await sleep(REAP_MS)
    const [host, client] = [serverTicks(server.pid!), endedChildrenTicks(process.pid)]
    const beganMs = performance.now()
    step()
    const seconds = (performance.now() - beganMs) / 1_000
    sql('checkpoint')
    await sleep(REAP_MS)
    const usPerRecord = (ticks: number): number => (ticks * US_PER_TICK) / data.records
    const hostUs = usPerRecord(serverTicks(server.pid!) - host)
    const clientUs = usPerRecord(endedChildrenTicks(process.pid) - client)
    slice[operation] = { seconds, hostUs, clientUs, replicas: 1 }
    progress(`${operation}: ${JSON.stringify(slice[operation])}`)
    assert.equal(Number(sql('select count(*) from tickets')), data.records)
  }

  try {
    for (let attempt = 1; ; attempt++) {
      await sleep(200)
      try {
        run('pg_isready')
        break
      } catch (error) {
        if (attempt === 100) throw error
      }
    }
    sql('create table tickets (key text primary key, state jsonb)')
    await timed('import', () => sql("\\copy tickets from 'rows'"))
    await timed('export', () => sql("\\copy tickets to 'out'"))
    await timed('backup', () => run('pg_dump', '-Fc', '-f', 'dump'))
    sql('drop table tickets')
    await timed('restore', () => run('pg_restore', '-d', 'postgres', 'dump'))
    const update = `update tickets set state = jsonb_insert(state, '{labels,-1}', '"v2"', true)`
    await timed('migration', () => sql(update, 'vacuum tickets'))
    return slice
  } finally {
    await stopChildren([server], 'SIGINT')
  }
}

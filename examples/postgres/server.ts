// Runs a private PostgreSQL server in a temporary directory, for the example and its tests.
import { execFile, execFileSync } from 'node:child_process'
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import type { ClientConfig } from 'pg'

/** A running server. Disposing of it stops the server and deletes its directory. */
export interface Postgres extends AsyncDisposable {
  readonly directory: string
  readonly connection: ClientConfig
  /** Stops the server without a checkpoint, and starts it again. */
  crash(): Promise<void>
}

/** The directory of the server's programs, which Debian keeps out of `PATH`. */
export function findPostgres(): string | undefined {
  const debian = '/usr/lib/postgresql'
  const versions = existsSync(debian) ? readdirSync(debian) : []
  return [
    ...(process.env.PATH ?? '').split(delimiter),
    ...versions.map((version) => join(debian, version, 'bin')),
  ].find((directory) => existsSync(join(directory, 'postgres')))
}

/** Starts an empty server that listens only on a Unix socket in its directory. */
export async function startPostgres(): Promise<Postgres> {
  const programs = findPostgres()
  if (programs === undefined)
    throw new Error('PostgreSQL is not installed; on Debian, run `apt-get install postgresql`')
  // PostgreSQL refuses to run as root.
  const owner = process.getuid?.() === 0 ? { uid: nobody('-u'), gid: nobody('-g') } : undefined
  const directory = mkdtempSync(join(tmpdir(), 'quorate-pg-'))
  if (owner !== undefined) chownSync(directory, owner.uid, owner.gid)
  const run = async (program: string, ...args: string[]): Promise<void> => {
    const options = { ...owner, cwd: directory, env: { PATH: process.env.PATH, LC_ALL: 'C' } }
    await promisify(execFile)(join(programs, program), ['-D', 'db', ...args], options)
  }
  const start = (): Promise<void> =>
    run('pg_ctl', 'start', '-l', 'server.log', '-o', `-h '' -p 5432 -k '${directory}'`)
  const stop = (): Promise<void> => run('pg_ctl', 'stop', '-m', 'immediate')
  const remove = (): void => rmSync(directory, { recursive: true })
  try {
    await run('initdb', '--username=quorate', '--auth=trust', '--no-sync')
    await start()
  } catch (error) {
    remove()
    throw error
  }
  return {
    directory,
    connection: { host: directory, port: 5432, user: 'quorate', database: 'postgres', ssl: false },
    crash: () => stop().then(start),
    [Symbol.asyncDispose]: () => stop().finally(remove),
  }
}

function nobody(flag: '-u' | '-g'): number {
  return Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }))
}

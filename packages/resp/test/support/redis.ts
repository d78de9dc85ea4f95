// A real Redis, to compare with. It listens on a socket in a directory of its own, and on no port.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RawClient } from '@quorate/test-support/resp/raw-client'

/** Whether a program of Redis is installed; where it must be there and is not, the test fails. */
export function hasTool(name: string): boolean {
  const works = spawnSync(name, ['--version']).status === 0
  if (!works && process.env['QUORATE_REQUIRE_TOOLS'] === '1') throw new Error(`no ${name} here`)
  if (!works) console.log(`skipped: no ${name} here`)
  return works
}

/** A Redis that runs. */
export interface Redis extends AsyncDisposable {
  client(): Promise<RawClient>
}

/** Starts one without any file of its own. */
export async function startRedis(): Promise<Redis> {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-redis-'))
  const path = join(directory, 'socket')
  const options = ['--port', '0', '--unixsocket', path, '--save', '', '--dir', directory]
  const child = spawn('redis-server', options, { stdio: ['ignore', 'pipe', 'inherit'] })
  let log = ''
  await new Promise<void>((resolve, reject) => {
    child.once('exit', () => reject(new Error(`redis-server has ended: ${log}`)))
    child.stdout.on('data', (chunk: Buffer) => {
      log += chunk.toString()
      if (/ready to accept connections/i.test(log)) resolve()
    })
  })
  return {
    async client() {
      const socket = connect(path)
      await once(socket, 'connect')
      return new RawClient(socket)
    },
    async [Symbol.asyncDispose]() {
      const ended = once(child, 'exit')
      child.kill()
      await ended
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

// Hosts that tests start with `quorate serve`, in a directory of their own.
import { once } from 'node:events'
import { join } from 'node:path'
import { sharedDirectory } from '@quorate/test-support/system/temporary-directory'
import { freePorts, startCommand } from './processes.ts'

/** A host that accepts clients. */
export interface ServedHost {
  readonly id: string
  readonly clientAddress: string
  readonly dashboard: string
  /** Its process. */
  readonly pid: number
  /** What it has written to standard error so far. */
  log(): string
  /** Asks it to end; resolves when it has. */
  stop(): Promise<void>
}

/** Hosts that end with their test. */
export interface ServedHosts {
  readonly directory: string
  /** Starts a host, on free ports if `args` name none; resolves once it accepts clients. */
  serve(...args: string[]): Promise<ServedHost>
  /** Creates a cluster of one host, and restarts that host with `--no-bootstrap`, so that others can join. */
  serveFirst(...args: string[]): Promise<ServedHost>
  /** Takes over a process that announces itself as `serve --json` does. */
  adopt(child: ReturnType<typeof startCommand>): Promise<ServedHost>
  /** Kills all hosts and removes the directory. */
  remove(): Promise<void>
}

/** Makes a directory for hosts. */
export async function servedHosts(): Promise<ServedHosts> {
  const temporary = sharedDirectory()
  const directory = temporary.path
  const adopt: ServedHosts['adopt'] = async (child) => {
    temporary.own(child)
    let log = ''
    child.stderr.on('data', (part: Buffer) => (log += part.toString()))
    const [line] = (await Promise.race([
      once(child.stdout, 'data'),
      once(child, 'close').then(() => {
        throw new Error(`the host ended with code ${child.exitCode}: ${log}`)
      }),
    ])) as [Buffer]
    return {
      ...(JSON.parse(line.toString()) as ServedHost),
      log: () => log,
      async stop() {
        const exited = once(child, 'exit')
        child.kill('SIGTERM')
        await exited
      },
    }
  }
  const hosts: ServedHosts = {
    directory,
    adopt,
    async serve(...args) {
      const [client, peer] = await freePorts(2)
      const own = ['--client-port', String(client), '--peer-port', String(peer)]
      const child = startCommand(
        'serve',
        '--json',
        '--data',
        join(directory, 'data'),
        ...own,
        ...args,
      )
      return adopt(child)
    },
    async serveFirst(...args) {
      await (await hosts.serve(...args)).stop()
      return hosts.serve(...args, '--no-bootstrap')
    },
    remove: () => temporary.remove(),
  }
  return hosts
}

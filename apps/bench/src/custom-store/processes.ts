// Runs the three hosts of a suite in processes of their own, and passes orders to them.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { RunningStore, Store } from 'quorate'

export const HOSTS: readonly string[] = ['a', 'b', 'c']
export const SLOW = { timeoutMs: 300_000 }

/** The JSON argument `--host` of a host's process. */
export interface HostSettings {
  readonly id: string
  readonly data: string
  readonly peers: Readonly<Record<string, string>>
  readonly version: number
  /** The module to use in place of `quorate`. */
  readonly library?: string | undefined
}

/** The hosts as the parent process sees them. */
export interface Hosts<Orders> {
  readonly start: (id: string, version: number) => Promise<unknown>
  readonly kill: (id: string) => Promise<unknown>
  /** Stops a host with SIGSTOP until it is killed. */
  readonly freeze: (id: string) => unknown
  /** Calls a method of a host's orders. A host takes one order at a time. */
  readonly order: (id: string, name: keyof Orders | 'close', ...args: number[]) => Promise<unknown>
}

/** Starts the hosts at version 1 on three ports from `port`, calls `measure`, then kills them and deletes their data. */
export async function withHosts<Orders>(
  suiteUrl: string,
  port: number,
  measure: (hosts: Hosts<Orders>) => Promise<void>,
  library?: string,
): Promise<void> {
  const children = new Map<string, ChildProcess>()
  const data = mkdtempSync(join(tmpdir(), 'quorate-bench-'))
  const peers = Object.fromEntries(HOSTS.map((name, at) => [name, `ws://127.0.0.1:${port + at}`]))
  const crashed = new AbortController()
  const reply = async (id: string): Promise<unknown> =>
    (await once(children.get(id)!, 'message', { signal: crashed.signal }))[0]
  const hosts: Hosts<Orders> = {
    start(id, version) {
      const settings: HostSettings = { id, data, peers, version, library }
      const child = fork(fileURLToPath(suiteUrl), ['--host', JSON.stringify(settings)])
      children.set(id, child)
      child.once(
        'exit',
        (code) => code === 0 || child.killed || crashed.abort(`host ${id} has crashed`),
      )
      return reply(id)
    },
    kill(id) {
      children.get(id)!.kill('SIGKILL')
      return once(children.get(id)!, 'exit')
    },
    freeze: (id) => children.get(id)!.kill('SIGSTOP'),
    order(id, name, ...args) {
      children.get(id)!.send([name, args])
      return reply(id)
    },
  }
  try {
    await Promise.all(HOSTS.map((id) => hosts.start(id, 1)))
    await measure(hosts)
  } finally {
    for (const child of children.values()) if (child.kill('SIGKILL')) await once(child, 'exit')
    rmSync(data, { recursive: true, force: true })
  }
}

/** Reports to the parent once the host has caught up, and then follows its orders. */
export async function followOrders(store: RunningStore, orders: object): Promise<void> {
  await store.kv.cluster!.refresh(SLOW)
  await store.ready(SLOW)
  const run = async (name: string, args: number[]): Promise<unknown> => {
    if (name !== 'close')
      return (orders as Record<string, (...args: number[]) => unknown>)[name]!(...args)
    await store.close()
    return void setTimeout(() => process.exit(), 100)
  }
  process.on('disconnect', () => process.exit())
  process.on('message', ([name, args]: [string, number[]]) => {
    run(name, args).then((result) => process.send!(result ?? 'done'), fail)
  })
  process.send!('done')
}

/** Hands a host's leaderships to another, because the extra hop of a call would outweigh what is compared. */
export async function handOver({ host }: Store, leader: string): Promise<void> {
  for (const replica of host.replicas())
    if (replica.consensus().leader === host.id && host.id !== leader)
      await replica.transferLeadership(leader)
}

/** Ends a host's process. */
export function fail(error: unknown): void {
  console.error(error)
  process.exit(1)
}

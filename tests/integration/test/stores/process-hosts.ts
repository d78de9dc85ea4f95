// The hosts of a schedule as real processes, with disks, sockets and SIGKILL.
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
// The seeded schedule says how long hosts stay down and callers pause.
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Verification } from '@quorate/cluster'
import { build } from 'esbuild'
import { onTestFinished } from 'vitest'
import { freePorts } from '../support/processes.ts'
import type { Driver } from './deployment.ts'
import type { HostSettings } from './host-process.ts'

type Settle = (value: unknown, error?: object) => void

class Processes implements Driver {
  readonly #settings: Omit<HostSettings, 'id' | 'version'>
  readonly #program: string
  readonly #hosts = new Map<string, { child: ChildProcess; calls: Settle[]; isReady: boolean }>()

  constructor(program: string, settings: Omit<HostSettings, 'id' | 'version'>) {
    this.#program = program
    this.#settings = settings
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms)
  }

  async start(id: string, version: number): Promise<void> {
    const settings = JSON.stringify({ ...this.#settings, id, version })
    const child = fork(this.#program, [settings], { execArgv: [], silent: true })
    const host = { child, calls: [] as Settle[], isReady: false }
    let message = ''
    this.#hosts.set(id, host)
    child.stderr!.on('data', (text) => (message += String(text)))
    child.on('message', ([call, value, error]: [number, unknown, object?]) =>
      host.calls[call]!(value, error),
    )
    child.on('close', () => {
      this.#hosts.delete(id)
      for (const settle of host.calls) settle(undefined, { code: 'KILLED', message })
    })
    await nextResult(host.calls)
    host.isReady = true
  }

  async kill(id: string): Promise<void> {
    const child = this.#hosts.get(id)?.child
    if (child?.kill('SIGKILL')) await once(child, 'close')
  }

  call(id: string, shard: number, name: string, args: readonly unknown[]): Promise<unknown> {
    const host = this.#hosts.get(id)
    if (!host?.isReady) return Promise.reject(Object.assign(new Error('down'), { code: 'KILLED' }))
    host.child.send([host.calls.length, shard, name, args], () => {})
    return nextResult(host.calls)
  }

  verify(id: string): Promise<readonly Verification[]> {
    return this.call(id, 0, 'verify', []) as Promise<Verification[]>
  }
}

function nextResult(calls: Settle[]): Promise<unknown> {
  return new Promise((resolve, reject) => {
    calls.push((value, error) =>
      error ? reject(Object.assign(new Error(), error)) : resolve(value),
    )
  })
}

/** Hosts that run the file `entry`, and are killed at the end of the test. */
export async function processHosts(
  entry: string,
  hosts: readonly string[],
  algorithm: string,
): Promise<{ readonly processes: Driver; readonly root: string }> {
  const root = await mkdtemp(join(tmpdir(), 'quorate-deploy-'))
  const outfile = join(root, 'host.mjs')
  const ports = await freePorts(hosts.length)
  const peers = Object.fromEntries(hosts.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
  const processes = new Processes(outfile, { data: join(root, 'data'), peers, algorithm })
  onTestFinished(async () => {
    await Promise.all(hosts.map((id) => processes.kill(id)))
    await rm(root, { recursive: true, force: true })
  })
  await build({
    entryPoints: [fileURLToPath(new URL(entry, import.meta.url))],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@quorate/source'],
    external: ['classic-level'],
    banner: {
      js: "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);",
    },
  })
  return { processes, root }
}

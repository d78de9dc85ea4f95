// A log on real files and sockets, whose processes are killed with SIGKILL while clients append and consume.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { text, values } from '@quorate/test-support/log/records'
import { expect, it, onTestFinished } from 'vitest'
import type { ClientDialer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { webSocketDialer } from '@quorate/transport-ws'
import { connectLog } from '../src/index.ts'

const hosts = ['a', 'b', 'c']
const patient = { timeoutMs: 120_000 }

async function processes() {
  const root = mkdtempSync(join(tmpdir(), 'quorate-log-'))
  const children = new Map<string, ChildProcess>()
  const peers: Record<string, number> = {}
  const clients: Record<string, number> = {}
  const announce = (): void => {
    for (const id of Object.keys(peers)) children.get(id)?.send(peers, () => {})
  }
  const end = async (id: string, how: (child: ChildProcess) => void): Promise<unknown> => {
    const child = children.get(id) as ChildProcess
    // Another program may get its ports.
    delete peers[id]
    delete clients[id]
    how(child)
    announce()
    const code = child.exitCode ?? (await once(child, 'exit'))[0]
    children.delete(id)
    return code
  }
  const kill = (id: string): Promise<unknown> => end(id, (child) => child.kill('SIGKILL'))
  onTestFinished(async () => {
    await Promise.all([...children.keys()].map(kill))
    rmSync(root, { recursive: true })
  })
  const outfile = join(root, 'host.mjs')
  await build({
    entryPoints: [fileURLToPath(new URL('support/host-process.ts', import.meta.url))],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@quorate/source'],
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url)" },
  })
  const start = async (id: string, mode = ''): Promise<void> => {
    const child = fork(outfile, [id, join(root, id), mode], { execArgv: [] })
    children.set(id, child)
    const [ports] = await once(child, 'message')
    peers[id] = ports.peers
    clients[id] = ports.clients
    announce()
  }
  const sockets = webSocketDialer()
  const dialer: ClientDialer = {
    dial: (id, ...rest) =>
      clients[id] === undefined
        ? Promise.reject(new QuorateError('UNAVAILABLE', `${id} is down`))
        : sockets.dial(`ws://127.0.0.1:${clients[id]}`, ...rest),
  }
  return { root, start, kill, end, dialer }
}

it(
  'keeps every record once through kills of each host, of all, and the loss of a disk',
  { timeout: 300_000 },
  async () => {
    const { root, start, kill, end, dialer } = await processes()
    for (const id of hosts) await start(id)
    const log = await connectLog({ addresses: hosts, dialer, ...patient })
    onTestFinished(() => log.close({ signal: AbortSignal.abort() }))
    await log.createTopic('t', { partitions: 2, segmentBytes: 16_384, ...patient })
    const progress = new EventEmitter()
    const handled = new Set<string>()
    log.consume('t', 'g', (records) => {
      for (const { value } of records) handled.add(text(value))
      progress.emit('handled')
    })
    const stop = new AbortController()
    const sent: string[][] = [[], []]
    const writing = Promise.all(
      sent.map(async (own, partition) => {
        while (!stop.signal.aborted) {
          const value = `${partition} ${own.length}`.padEnd(500)
          expect(await log.append('t', [{ value }], { partition, ...patient })).toEqual([
            { partition, offset: own.length },
          ])
          own.push(value)
          progress.emit(`appended ${partition}`)
        }
      }),
    )
    const appended = async (): Promise<void> => {
      for (let count = 0; count < 60; count++)
        await Promise.race([once(progress, `appended ${count % 2}`), writing])
    }
    await appended()
    await kill('a')
    await appended()
    rmSync(join(root, 'a'), { recursive: true })
    await start('a', 'rejoin')
    for (const victims of [['b'], ['c'], hosts]) {
      await appended()
      await Promise.all(victims.map(kill))
      for (const id of victims) await start(id, id === 'a' ? 'rejoin' : '')
    }
    await appended()
    stop.abort()
    await writing
    for (const partition of [0, 1])
      expect(await values(log.read('t', partition, patient))).toEqual(sent[partition])
    while (handled.size < sent.flat().length) await once(progress, 'handled')
    expect([...handled].toSorted()).toEqual(sent.flat().toSorted())
    await log.close()
    // A process ends by itself only if nothing is left open.
    expect(await Promise.all(hosts.map((id) => end(id, (child) => child.disconnect())))).toEqual([
      0, 0, 0,
    ])
  },
)

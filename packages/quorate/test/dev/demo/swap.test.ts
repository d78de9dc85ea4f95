// A swap that fails at each of its steps, with fake processes: which cluster serves, now and after a restart.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { KvClient } from '@quorate/kv'
import { DemoActions } from '../../../src/dev/demo/demo-actions.ts'
import type { DemoContext, DemoSystem } from '../../../src/dev/demo/demo-cluster.ts'
import { DemoCluster } from '../../../src/dev/demo/demo-cluster.ts'
import { writeDemoFile } from '../../../src/dev/demo/demo-file.ts'
import type { History } from '../../../src/server/console/view.ts'

const PAXOS = { consensus: 'paxos', storage: 'fs', partitioner: 'hash' }
const history = { points: [], events: [{ atMs: 1, level: 'info', text: 'earlier' }] } as const
const client = { admin: { placement: async () => ({ hosts: { b: 'active' } }) }, async close() {} }

let inherited: History | undefined
let data: string
let failing: string | undefined
let running: { readonly data: string; isOpen: boolean } | undefined

function step(name: string): void {
  if (name !== failing) return
  failing = undefined
  throw new Error(`${name} failed`)
}

const startLocalCluster = vi.fn<DemoSystem['startLocalCluster']>()
const system: DemoSystem = {
  startLocalCluster,
  async checkPorts() {},
  async writeDemoFile(path, file) {
    const isCommit = path === join(data, 'demo.json')
    if (isCommit) step('rename')
    await writeDemoFile(path, file)
    if (isCommit) step('directory sync')
  },
}

async function startDemo(report: DemoContext['report'] = () => {}): Promise<DemoCluster> {
  const options = { data, consensus: 'raft', storage: 'fs', shards: 4, nodes: 1, port: 0 }
  const cluster = new DemoCluster(
    {
      cli: '',
      layout: '',
      report,
      options: options as DemoContext['options'],
    },
    system,
  )
  await cluster.start()
  return cluster
}

beforeEach(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-swap-'))
  inherited = undefined
  startLocalCluster.mockReset().mockImplementation(async (_cli, _hosts, options) => {
    step('start')
    const host = {
      data: options.data,
      isOpen: options.flags?.('a').includes('--demo-gate=open') === true,
    }
    running = host
    return {
      ready: [],
      states: () => ({ a: 'running' }),
      async act() {},
      async add() {},
      async order(order) {
        step(order.type)
        if (order.type === 'gate') host.isOpen = order.isOpen
        else if (host.isOpen) throw new Error('clients can write during the swap')
        if (order.type === 'inherit') inherited = order.history
        return { history }
      },
      async stop() {
        running = undefined
      },
    }
  })
})
afterEach(async () => {
  vi.restoreAllMocks()
  await rm(data, { recursive: true })
})

it.each(['gate', 'backup', 'start', 'restore', 'rename', 'directory sync'])(
  'the previous cluster serves after a failed %s, also after a restart',
  async (name) => {
    const cluster = await startDemo()
    failing = name
    await expect(cluster.swap(PAXOS, () => {})).rejects.toThrow(`${name} failed`)
    expect(running).toEqual({ data, isOpen: true })
    expect(inherited).toEqual(['gate', 'backup'].includes(name) ? undefined : history)
    await cluster.stop()
    await startDemo()
    expect(running).toEqual({ data, isOpen: true })
  },
)

it('a restart after a swap to memory reports the empty cluster and the backup', async () => {
  const cluster = await startDemo()
  const { backup } = await cluster.swap({ ...PAXOS, storage: 'memory' }, () => {})
  await cluster.stop()
  const lines: string[] = []
  await startDemo((line) => lines.push(line))
  expect(running).toEqual({ data: join(data, 'swap-1'), isOpen: true })
  expect(lines).toEqual([expect.stringContaining(`starts empty; ${backup}`)])
})

it('swaps the partitioner, marks the history, and keeps the choice after a restart', async () => {
  await (await startDemo()).swap({ ...PAXOS, partitioner: 'ranges' }, () => {})
  expect(inherited).toMatchObject({
    points: [{ swap: 'Paxos, Ranges' }],
    events: [{ text: 'earlier' }, { text: 'Swapped Raft, Hash ring for Paxos, Ranges' }],
  })
  await (await startDemo()).swap(PAXOS, () => {})
  const { calls } = startLocalCluster.mock
  expect(calls.map(([, , { shards }]) => shards)).toEqual([4, 'auto', 'auto', 4])
})

it('takes the backup through a member after the first host has left', async () => {
  const cluster = await startDemo()
  vi.spyOn(cluster.processes, 'states').mockReturnValue({ a: 'running', b: 'running' })
  vi.spyOn(cluster, 'running', 'get').mockReturnValue([
    { id: 'b', clientAddress: '', dashboard: '' },
  ])
  const order = vi.spyOn(cluster.processes, 'order')
  await new DemoActions(cluster, async () => client as unknown as KvClient).run(
    { action: 'swap', partitioner: 'ranges' },
    {},
  )
  expect(order).toHaveBeenCalledWith(expect.objectContaining({ type: 'backup' }), 'b')
})

it.each([
  ['fs', 'raft'],
  ['memory', 'paxos'],
])('after a live swap to Paxos, hosts on %s restart with %s', async (storage, flag) => {
  const cluster = await startDemo()
  await cluster.swap({ ...PAXOS, consensus: 'raft', storage }, () => {})
  const progress = [
    { algorithm: 'raft', groups: 5, pending: 0 },
    { algorithm: 'paxos', groups: 5, pending: 3 },
    { algorithm: 'paxos', groups: 5, pending: 0 },
  ]
  const kv = {
    admin: { async setConsensus() {} },
    status: async () => ({ consensus: progress.shift() }),
  }
  const steps: string[] = []
  await cluster.swapConsensus(kv as unknown as KvClient, 'paxos', (text) => steps.push(text))
  expect(steps).toEqual(['The cluster is changing to paxos, 2 of 5 groups done'])
  expect((await startDemo()).parts.consensus).toBe('paxos')
  expect(startLocalCluster.mock.lastCall?.[2].consensus).toBe(flag)
})

/** Three fake hosts. Returns their restarts and readiness checks, in order. */
async function watchHosts(cluster: DemoCluster): Promise<string[]> {
  const steps: string[] = []
  for (const id of 'abc') await writeFile(join(data, `${id}.hosts.json`), '')
  const { processes } = cluster
  vi.spyOn(processes, 'states').mockReturnValue({ a: 'running', b: 'running', c: 'running' })
  vi.spyOn(processes, 'act').mockImplementation(async (_, id) => {
    step(`start of ${id}`)
    steps.push(`${id}:${storageOf(id)}`)
  })
  vi.spyOn(processes, 'order').mockImplementation(async ({ type }, id) => {
    if (type === 'ready') steps.push(`${id}?`)
    return {}
  })
  return steps
}

function storageOf(id: string): string | undefined {
  return startLocalCluster.mock.lastCall?.[2].prepare?.(id).storage
}

it.each([
  ['sqlite', 'c', 'sqlite sqlite fs'],
  ['memory', 'b', 'memory fs fs'],
  ['memory', 'c', 'memory memory memory'],
])('a storage swap to %s that fails at host %s restarts as %s', async (storage, id, storages) => {
  const cluster = await startDemo()
  const steps = await watchHosts(cluster)
  failing = `start of ${id}`
  await expect(cluster.swapStorage(storage, () => {})).rejects.toThrow(`stopped at host ${id}`)
  expect(steps.slice(0, 7).join(' ')).toBe(`a? b? c? a:${storage} a? b? c?`)
  expect(storageOf(id)).toBe('fs')
  await startDemo()
  expect(['a', 'b', 'c'].map(storageOf).join(' ')).toBe(storages)
})

it('enables services in memory by restarting a host only while all are ready', async () => {
  const cluster = await startDemo()
  await cluster.swap({ ...PAXOS, storage: 'memory' }, () => {})
  const steps = await watchHosts(cluster)
  await cluster.enableServices()
  expect(steps.join(' ').split(/ ?a\? b\? c\? ?/)).toEqual([
    '',
    'a:memory',
    'b:memory',
    'c:memory',
    '',
  ])
})

it('reports the old host directories, not their parent that contains the new cluster', async () => {
  const cluster = await startDemo()
  await mkdir(join(data, 'a'))
  expect(await cluster.swap(PAXOS, () => {})).toMatchObject({
    oldDirectories: [join(data, 'a')],
    newDirectory: join(data, 'swap-1'),
  })
})

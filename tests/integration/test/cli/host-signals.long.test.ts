// A host under a supervisor: signals while it starts, and a log collector that has gone before its first line.
import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { freePorts, startCommand } from '../support/processes.ts'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts
let child: ReturnType<typeof startCommand>
let exited: Promise<unknown[]>

beforeEach(async () => {
  hosts = await servedHosts()
})
afterEach(async () => {
  child.kill('SIGKILL')
  await exited
  await hosts.remove()
})

/** Starts a host without waiting for it; resolves with the origin of its HTTP server. */
async function start(...args: string[]): Promise<string> {
  const [client, peer] = await freePorts(2)
  const own = `--client-port ${client} --peer-port ${peer} --storage memory --shards 1`
  child = startCommand('serve', '--data', hosts.directory, ...own.split(' '), ...args)
  exited = once(child, 'exit')
  return `http://127.0.0.1:${client}`
}

async function untilAlive(origin: string): Promise<void> {
  await eventually(() =>
    fetch(`${origin}/livez`).then(
      ({ ok }) => ok,
      () => child.exitCode !== null,
    ),
  )
}

it('runs without a reader of its standard output', async () => {
  const origin = await start()
  child.stdout.destroy()
  await untilAlive(origin)
  expect((await fetch(`${origin}/v1/kv/k`, { method: 'PUT', body: 'v' })).status).toBe(200)
})

it('is not ended by a reload while it starts', async () => {
  const silent = createServer().listen(0, '127.0.0.1')
  await once(silent, 'listening')
  await start('--join', `ws://127.0.0.1:${(silent.address() as AddressInfo).port}`)
  const [socket] = (await once(silent, 'connection')) as [Socket]
  child.kill('SIGHUP')
  socket.destroy()
  silent.close()
  // It gets as far as reporting that there is no cluster.
  expect(await exited).toEqual([6, null])
})

it('stops in order while it waits to join a cluster without a quorum', async () => {
  const [b, c] = await freePorts(2)
  const peers = `b=ws://127.0.0.1:${b},c=ws://127.0.0.1:${c}`
  const a = await hosts.serve('--peers', peers, '--storage', 'memory', '--shards', '1')
  await untilAlive(await start('--id', 'd', '--join', a.clientAddress))
  child.kill('SIGTERM')
  expect(await exited).toEqual([0, null])
})

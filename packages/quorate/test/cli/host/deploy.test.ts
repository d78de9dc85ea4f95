// The files for systemd, Docker and Kubernetes: their settings are those of the command, and found one
// cluster of all hosts.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Command } from 'commander'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { translateFlags } from '../../../src/cli/host/translate-flags.ts'
import type { NodeOptions } from '../../../src/config/host-options.ts'
import { servedHost, withServe } from '../../../src/cli/host/serve.ts'
import { credentialsOf, resolveSettings } from '../../../src/config/resolve.ts'
import type { Layout } from '../../../src/host/layout.ts'
import { layoutOf } from '../../../src/host/layout.ts'
import { exitCodes } from '../../../src/process/exit-codes.ts'

type HostSettings = Omit<NodeOptions, keyof Layout> & Layout

/** A service in the output of `docker-compose config`. */
interface Service {
  readonly environment: Readonly<Record<string, string>>
  readonly volumes: readonly object[]
  readonly healthcheck: { readonly test: readonly string[] }
}

const DEPLOY = new URL('../../../../../deploy/', import.meta.url)
const PASSWORD = 'password-of-root'
const required = process.env['QUORATE_REQUIRE_TOOLS'] === '1'
const compose = spawnSync('docker-compose', ['version', '--short'], { encoding: 'utf8' })
// Debian 12 has version 1, which cannot print its configuration as JSON.
const hasCompose = compose.status === 0 && !compose.stdout.startsWith('1.')
const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0
let directory: string

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorate-deploy-'))
})
afterAll(() => rm(directory, { recursive: true, force: true }))

function read(name: string): Promise<string> {
  return readFile(new URL(name, DEPLOY), 'utf8')
}

/** What a host is started with. */
async function founded(environment: Record<string, string>): Promise<HostSettings> {
  const command = withServe(new Command('serve')).exitOverride()
  command.parse([], { from: 'user' })
  await resolveSettings(command, undefined, environment)
  const flags = servedHost({
    ...command.opts<NodeOptions>(),
    ...credentialsOf(environment),
    data: directory,
  })
  const options = await translateFlags(flags, () => true)
  // The names in these files are not dialed.
  return {
    ...flags,
    adminPassword: options.adminPassword,
    ...(await layoutOf({ ...options, askToJoin: undefined })),
  }
}

/** Checks that hosts make one secured cluster, in which each is reached where the others look for it. */
function expectOneCluster(hosts: readonly HostSettings[]): void {
  expect(hosts.map(({ adminPassword }) => adminPassword)).toEqual([PASSWORD, PASSWORD, PASSWORD])
  expect(hosts.filter(({ secret, secretFile }) => secret ?? secretFile)).toHaveLength(3)
  for (const { id, plan, hosts: known, peerPort, advertise, bind } of hosts) {
    expect(plan).toEqual(hosts[0]?.plan)
    expect(plan.members).toEqual(hosts.map((host) => host.id))
    expect(known.find((entry) => entry.id === id)?.peer).toBe(`ws://${advertise}:${peerPort}`)
    expect(bind).toBe('0.0.0.0')
  }
}

it('the image has the package that `npm run pack` writes', async () => {
  const guide = await readFile(new URL('../docs/get-started/install.md', DEPLOY), 'utf8')
  const [, packed = ''] = /^COPY (packed\/\S+)/m.exec(await read('docker/Dockerfile')) ?? []
  expect(guide).toContain(`npm install /path/to/quorate/${packed}\n`)
})

// These tests are skipped without Compose, except in CI. They need no Docker engine.
describe.skipIf(!hasCompose && !required)('Compose (needs docker-compose 2 or later)', () => {
  let services: readonly Service[]

  function configure(secret: string): Promise<{ stdout: string }> {
    const args = ['--file', 'docker/compose.yaml', 'config', '--format', 'json']
    const env = { ...process.env, QUORATE_SECRET: secret, QUORATE_ADMIN_PASSWORD: PASSWORD }
    return promisify(execFile)('docker-compose', args, { cwd: DEPLOY, env })
  }

  beforeAll(async () => {
    const { stdout } = await configure('a-secret-of-16-bytes')
    services = Object.values((JSON.parse(stdout) as { services: Record<string, Service> }).services)
  })

  it('mounts a separate named volume at /data of each host', () => {
    expect(services.map(({ volumes }) => volumes)).toMatchObject(
      ['data-a', 'data-b', 'data-c'].map((source) => [{ type: 'volume', source, target: '/data' }]),
    )
  })

  it('refuses an empty secret', async () => {
    await expect(configure('')).rejects.toThrow('QUORATE_SECRET')
  })

  it('runs one cluster', async () => {
    const [, line = ''] = /^ENV (.*)$/m.exec(await read('docker/Dockerfile')) ?? []
    const image = Object.fromEntries(line.split(' ').map((pair) => pair.split('='))) as object
    expect(services.filter((service) => 'build' in service)).toHaveLength(1)
    expectOneCluster(
      await Promise.all(services.map(({ environment }) => founded({ ...image, ...environment }))),
    )
  })

  it.each([
    [200, 0],
    [503, 1],
  ])('takes status %i of a host for exit code %i', async (status, code) => {
    const [how, , ...script] = services[0]?.healthcheck.test ?? []
    expect(how).toBe('CMD')
    const asked: (string | undefined)[] = []
    const server = createServer(({ url }, response) => {
      asked.push(url)
      response.writeHead(status).end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const port = String((server.address() as AddressInfo).port)
    const here = script.map((part) => part.replace('7401', port))
    const [ended] = (await once(spawn(process.execPath, here), 'exit')) as [number]
    server.close()
    expect([ended, asked]).toEqual([code, ['/readyz']])
  })
})

it('the manifest for Kubernetes runs one cluster, and further pods join it', async () => {
  const documents = parseAllDocuments(await read('kubernetes/quorate.yaml')).map(
    (document) => document.toJS() as { kind: string; data: Record<string, string>; spec: unknown },
  )
  const settings = documents.find(({ kind }) => kind === 'ConfigMap')?.data['quorate.yaml'] ?? ''
  const file = join(directory, 'quorate.yaml')
  await writeFile(file, settings.replaceAll('/etc/quorate-secrets/', ''))
  await writeFile(join(directory, 'admin-password'), PASSWORD)
  const set = documents.find(({ kind }) => kind === 'StatefulSet')?.spec as {
    replicas: number
    template: { spec: { containers: [{ env: { name: string; value?: string }[] }] } }
  }
  const environmentOf = (at: number): Record<string, string> => {
    const pod = `quorate-${at}`
    const [{ env }] = set.template.spec.containers
    const own = env.map(({ name, value = pod }) => [
      name,
      value.replace('$(QUORATE_ID)', pod).replaceAll('$(NAMESPACE)', 'shop'),
    ])
    return { QUORATE_CONFIG: file, ...(Object.fromEntries(own) as Record<string, string>) }
  }
  const pods = Array.from({ length: set.replicas }, (_, at) => founded(environmentOf(at)))
  expectOneCluster(await Promise.all(pods))
  const command = withServe(new Command('serve'))
  await resolveSettings(command, undefined, environmentOf(3))
  expect(servedHost(command.opts<NodeOptions>())).toMatchObject({
    peers: undefined,
    join: 'ws://quorate:7401',
    advertise: 'quorate-3.quorate-hosts',
    httpNames: expect.arrayContaining(['quorate', 'quorate.shop.svc']) as string[],
  })
})

it('the pods delay their shutdown, and are not ready while they rebuild', async () => {
  const documents = parseAllDocuments(await read('kubernetes/quorate.yaml'))
  const { spec: pod } = (
    documents.map((document): unknown => document.toJS()).at(-1) as {
      spec: { template: { spec: { terminationGracePeriodSeconds: number } } }
    }
  ).spec.template
  expect(pod).toMatchObject({
    containers: [{ readinessProbe: { httpGet: { path: '/readyz?joined' } } }],
  })
  const delayMs = Number(/shutdown-delay: (\d+)/.exec(String(documents[0]))?.[1])
  expect(delayMs).toBeGreaterThan(0)
  expect(delayMs + 10_000).toBeLessThanOrEqual(1_000 * pod.terminationGracePeriodSeconds)
})

it('systemd restarts a host after a disk failure, but not after permanent errors', async () => {
  const { usage, unauthorized, config, corrupt } = exitCodes
  const permanent = [usage, unauthorized, config, corrupt].map(([code]) => code).join(' ')
  expect(await read('systemd/quorate.service')).toContain(
    `\nRestartPreventExitStatus=${permanent}\n`,
  )
})

it.skipIf(!hasSystemd && !required)(
  'systemd accepts the units (needs the Debian package systemd)',
  async () => {
    const names = ['quorate.service', 'quorate-backup.service', 'quorate-backup.timer']
    for (const name of names) {
      // The command is not installed here.
      const unit = (await read(`systemd/${name}`)).replace('=/usr/bin/quorate', '=/bin/sh')
      await writeFile(join(directory, name), unit)
    }
    const args = ['verify', '--man=no', ...names.map((name) => join(directory, name))]
    const { stdout, stderr } = await promisify(execFile)('systemd-analyze', args)
    expect(stdout + stderr).toBe('')
  },
)

it.skipIf(process.platform === 'win32')(
  'the backup unit puts the time in the file name',
  async () => {
    const unit = await read('systemd/quorate-backup.service')
    const [, script = ''] = /^ExecStart=\/bin\/sh -c '(.*)'$/m.exec(unit) ?? []
    const unescaped = script.replace(/([$%])\1/g, '$1').replace('/usr/bin/quorate', 'echo')
    const env = { ...process.env, STATE_DIRECTORY: '/backups' }
    const { stdout } = await promisify(execFile)('sh', ['-c', unescaped], { env })
    expect(stdout).toMatch(/^backup \/backups\/\d{8}T\d{6}Z\.qbk\n$/)
  },
)

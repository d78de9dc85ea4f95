// The Kubernetes manifest, applied to a real API server on loopback. There is no kubelet, so no pod starts.
import { execFile, spawn, spawnSync } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts } from '@quorate/test-support/system/free-port'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { expect, it, onTestFinished } from 'vitest'

type Kubectl = (...args: string[]) => Promise<{ stdout: string; stderr: string }>

const MANIFESTS = join(import.meta.dirname, '../../../../../deploy/kubernetes')
const required = process.env['QUORATE_REQUIRE_TOOLS'] === '1'
const missing = ['etcd', 'kube-apiserver', 'kubectl'].filter(
  (program) => spawnSync(program, ['--help']).error !== undefined,
)

/** Starts an API server and its etcd for one test. None of the user's settings or clusters is used. */
async function startApiServer(): Promise<Kubectl> {
  const cwd = await mkdtemp(join(tmpdir(), 'quorate-kubernetes-'))
  onTestFinished(() => rm(cwd, { recursive: true, force: true }))
  const options = { cwd, env: { PATH: process.env['PATH'], HOME: cwd } }
  const start = (program: string, args: readonly string[]): void => {
    const child = spawn(program, args, { ...options, stdio: 'ignore' })
    const exited = once(child, 'exit')
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await exited
    })
  }
  const [etcdPort, peerPort, port] = await freePorts(3)
  const etcd = `http://127.0.0.1:${etcdPort}`
  const token = randomUUID()
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  await writeFile(join(cwd, 'key.pem'), privateKey.export({ type: 'sec1', format: 'pem' }))
  await writeFile(join(cwd, 'tokens.csv'), `${token},admin,admin,system:masters\n`)
  start('etcd', [
    `--listen-client-urls=${etcd}`,
    `--advertise-client-urls=${etcd}`,
    `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
  ])
  start('kube-apiserver', [
    `--etcd-servers=${etcd}`,
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    `--secure-port=${port}`,
    '--cert-dir=.',
    '--token-auth-file=tokens.csv',
    '--service-account-issuer=test',
    '--service-account-key-file=key.pem',
    '--service-account-signing-key-file=key.pem',
  ])
  const connection = [
    `--server=https://127.0.0.1:${port}`,
    '--certificate-authority=apiserver.crt',
    `--token=${token}`,
  ]
  const kubectl: Kubectl = (...args) =>
    promisify(execFile)('kubectl', [...connection, ...args], options)
  await eventuallyPasses(() => kubectl('get', '--raw=/readyz'), 1_000)
  return kubectl
}

// The test is skipped without its programs, except in CI.
it.skipIf(missing.length > 0 && !required)(
  'Kubernetes accepts the manifest as restricted (needs etcd, kube-apiserver and kubectl)',
  async () => {
    expect(missing).toEqual([])
    const kubectl = await startApiServer()
    await kubectl('create', 'namespace', 'shop')
    await kubectl('label', 'namespace', 'shop', 'pod-security.kubernetes.io/warn=restricted')
    const applied = await kubectl('apply', '--namespace=shop', '--validate=strict', '-f', MANIFESTS)
    expect(applied.stdout).toContain('statefulset.apps/quorate created')
    expect(applied.stdout).toContain('cronjob.batch/quorate-backup created')
    expect(applied.stderr).not.toContain('PodSecurity')
  },
  180_000,
)

// The directory lock: with and without `flock`, across containers, after a kill, and under contention.
import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcess, SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  cpSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { Server, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { build } from 'esbuild'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { lockWithKernel } from '../../src/lock/kernel-lock.ts'
import { LOG_DIRECTORY } from '../../src/format/layout.ts'
import { lockFile } from '../../src/lock/lock.ts'
import type { LockSystem } from '../../src/lock/lock.ts'
import { lockWithSocket } from '../../src/lock/socket-lock.ts'

const scratch = mkdtempSync(join(tmpdir(), 'quorate-lock-'))
const program = join(scratch, 'locker.mjs')
let directory: string
let count = 0
const children: ChildProcess[] = []

beforeAll(async () => {
  await build({
    entryPoints: [join(import.meta.dirname, '../support/process/locker.ts')],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@quorate/source'],
  })
})
afterAll(() => rmSync(scratch, { recursive: true, force: true }))
beforeEach(() => mkdirSync((directory = join(scratch, `data-${++count}`))))
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
})

type Kernel = 'with' | 'without'
interface Locker {
  readonly child: ChildProcess
  /** What it says of the lock. */
  readonly said: string
}

async function locker(
  kernel: Kernel,
  apart: readonly string[] = [],
  user: SpawnOptions = {},
): Promise<Locker> {
  const [command, ...rest] = [...apart, process.execPath, program, directory, kernel]
  const child = spawn(command, rest, { ...user, stdio: ['pipe', 'pipe', 'inherit'] })
  children.push(child)
  const [said] = (await once(createInterface({ input: child.stdout }), 'line')) as [string]
  return { child, said }
}

async function killed({ child }: Locker): Promise<void> {
  const exited = once(child, 'exit')
  child.kill('SIGKILL')
  await exited
}

describe.each<[Kernel, Kernel]>([
  ['with', 'with'],
  ['with', 'without'],
  ['without', 'with'],
  ['without', 'without'],
])('when one process runs %s kernel file locks and another runs %s them,', (first, second) => {
  it('only one process holds the directory lock at a time', async () => {
    const owner = await locker(first)
    expect(owner.said).toBe('locked')
    expect((await locker(second)).said).toBe('taken')
    await killed(owner)
    const next = await locker(second)
    expect(next.said).toBe('locked')
    expect((await locker(first)).said).toBe('taken')
  })
})

/** As each container has its own. */
const apart = ['unshare', '-n']
const mayBeApart = spawnSync('unshare', ['-n', 'true']).status === 0

// Without the right to make a namespace of the network there is no second container to try.
it.skipIf(!mayBeApart)('the lock excludes a process in another container', async () => {
  const owner = await locker('without', apart)
  expect(owner.said).toBe('locked')
  expect((await locker('without', apart)).said).toBe('taken')
  expect((await locker('with')).said).toBe('taken')
  await killed(owner)
  expect((await locker('without', apart)).said).toBe('locked')
})

/** Root may read everything, so that it needs another user to be refused a file. */
const unprivileged: SpawnOptions = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {}

it('a process can take the lock after a process of another user has closed the directory', async () => {
  for (const path of [scratch, directory]) chmodSync(path, 0o777)
  writeFileSync(join(directory, 'LOCK.1'), '', { mode: 0o000 })
  expect((await locker('with', [], unprivileged)).said).toBe('locked')
})

it('an inaccessible plain file in place of a lock socket does not block locking', async () => {
  writeFileSync(join(directory, 'LOCK.1'), '')
  const refused = Object.assign(new Error('EACCES'), { code: 'EACCES' })
  const connect = vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket) {
    queueMicrotask(() => this.emit('error', refused))
    return this
  })
  const unlock = await lockWithSocket(directory)
  connect.mockRestore()
  expect(unlock).toBeDefined()
  unlock?.()
})

// Only root can leave files that the owner of the directory cannot open.
describe.runIf(process.getuid?.() === 0)(
  'a root process that locks the directory of another user',
  () => {
    beforeEach(() => {
      chmodSync(scratch, 0o755)
      chownSync(directory, 65_534, 65_534)
    })

    it('leaves the lock file and the lock socket accessible to that user', async () => {
      const unlock = await lockFile(join(directory, 'LOCK'))
      expect(statSync(join(directory, 'LOCK')).uid).toBe(65_534)
      expect(statSync(join(directory, 'LOCK.1')).mode & 0o666).toBe(0o666)
      unlock?.()
    })

    it('keeps that user out for as long as the root process lives', async () => {
      const root = await locker('with')
      expect(root.said).toBe('locked')
      expect((await locker('with', [], unprivileged)).said).toBe('taken')
      await killed(root)
      expect((await locker('with', [], unprivileged)).said).toBe('locked')
    })
  },
)

describe('the lock socket in the data directory', () => {
  const sockets = (): readonly string[] =>
    readdirSync(directory).filter((name) => lstatSync(join(directory, name)).isSocket())

  it('is granted to exactly one of several competing callers', async () => {
    for (let round = 0; round < 40; round++) {
      const all = await Promise.all(Array.from({ length: 6 }, () => lockWithSocket(directory)))
      const owners = all.filter((unlock) => unlock !== undefined)
      expect(owners).toHaveLength(1)
      expect(await lockWithSocket(directory)).toBeUndefined()
      for (const unlock of owners) unlock()
    }
    expect(readdirSync(directory)).toHaveLength(1)
  })

  it('is refused without an error if the lock holder deletes the socket that the caller has just created', async () => {
    const owner = await lockWithSocket(directory)
    const listen = Server.prototype.listen
    const spy = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (
      this: Server,
      ...given: unknown[]
    ) {
      const [{ path }] = given as [{ path: string }]
      this.once('listening', () => rmSync(path))
      return Reflect.apply(listen, this, given) as Server
    })
    try {
      expect(await lockWithSocket(directory)).toBeUndefined()
    } finally {
      spy.mockRestore()
      owner?.()
    }
  })

  it('is removed on unlock, so that the directory can be copied', async () => {
    const unlock = await lockWithSocket(directory)
    expect(sockets()).toHaveLength(1)
    unlock?.()
    expect(sockets()).toEqual([])
    cpSync(directory, `${directory}-copy`, { recursive: true })
  })

  it('works in a directory with a very long path', async () => {
    for (let depth = 0; depth < 5; depth++) mkdirSync((directory = join(directory, 'd'.repeat(60))))
    const unlock = await lockWithSocket(directory)
    expect(unlock).toBeDefined()
    expect(await lockWithSocket(directory)).toBeUndefined()
    unlock?.()
  })
})

describe('without the flock program, lockFile', () => {
  const system: LockSystem = {
    platform: 'linux',
    isLocal: () => true,
    lockWithKernel: (path) => ({
      fd: openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600),
      isLocked: false,
    }),
  }
  const lock = (changes: Partial<LockSystem>) =>
    lockFile(join(directory, 'LOCK'), { ...system, ...changes })

  it('refuses a file system that other machines may share, and names the remedies', async () => {
    const refused = lock({ isLocal: () => false })
    await expect(refused).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    await expect(refused).rejects.toThrow(/Install it .* local disk, or set "lock: false"/)
  })

  it('refuses to continue on macOS if the kernel did not lock the file', async () => {
    await expect(lock({ platform: 'darwin' })).rejects.toThrow(/its file system locks no files/)
  })
})

it('on macOS, lockFile uses only the kernel lock and creates no socket', async () => {
  const path = join(directory, 'LOCK')
  const system: LockSystem = {
    platform: 'darwin',
    isLocal: () => true,
    lockWithKernel: (file) => ({ fd: openSync(file, 'a+'), isLocked: true }),
  }
  const unlock = await lockFile(path, system)
  expect(unlock).toBeDefined()
  expect(readdirSync(directory)).toEqual(['LOCK'])
  expect(await lockFile(path, { ...system, lockWithKernel: () => 'taken' })).toBeUndefined()
  unlock?.()
})

describe('with a kernel file lock but no lock socket, lockFile', () => {
  const path = (): string => join(directory, 'LOCK')
  const system: LockSystem = { platform: 'linux', isLocal: () => true, lockWithKernel }
  const withoutKernel: LockSystem = {
    ...system,
    lockWithKernel: (file) => ({ fd: openSync(file, 'r+'), isLocked: false }),
  }
  afterEach(() => vi.restoreAllMocks())

  /** Lets sockets fail: all, or only those in a directory. */
  function failToListen(code: string, where: 'everywhere' | 'in directories'): void {
    const listen = Server.prototype.listen
    vi.spyOn(Server.prototype, 'listen').mockImplementation(function (
      this: Server,
      ...given: unknown[]
    ) {
      const [{ path: address }] = given as [{ path: string }]
      if (where === 'in directories' && address.startsWith('\0'))
        return Reflect.apply(listen, this, given) as Server
      queueMicrotask(() => this.emit('error', Object.assign(new Error(code), { code })))
      return this
    })
  }

  it.each(['EAFNOSUPPORT', 'EPERM'])(
    'succeeds and excludes a second caller if the system forbids sockets with %s',
    async (code) => {
      failToListen(code, 'everywhere')
      const unlock = await lockFile(path(), system)
      expect(unlock).toBeDefined()
      expect(await lockFile(path(), system)).toBeUndefined()
      unlock?.()
    },
  )

  it('excludes a later process that cannot use kernel file locks', async () => {
    failToListen('EAFNOSUPPORT', 'everywhere')
    const unlock = await lockFile(path(), system)
    vi.restoreAllMocks()
    // What an open storage has: in a container the kernel does not show the lock.
    mkdirSync(join(directory, LOG_DIRECTORY))
    writeFileSync(join(directory, LOG_DIRECTORY, 'spare-1'), '')
    await expect(lockFile(path(), withoutKernel)).rejects.toMatchObject({ code: 'STORAGE_LOCKED' })
    unlock?.()
  })

  it('succeeds on a full disk, unless a running process holds a lock socket in the directory', async () => {
    const owner = await lockWithSocket(directory)
    failToListen('ENOSPC', 'in directories')
    expect(await lockFile(path(), system)).toBeUndefined()
    owner?.()
    const unlock = await lockFile(path(), system)
    expect(unlock).toBeDefined()
    unlock?.()
  })
})

it.each([
  ['util-linux', { flock: 'exit 71', busybox: 'exit 1' }],
  ['busybox', { flock: 'echo flock: No locks available >&2; exit 1' }],
])('an error from the flock of %s is not mistaken for a held lock', (_name, scripts) => {
  const programs = join(directory, 'bin')
  mkdirSync(programs)
  for (const [name, script] of Object.entries(scripts))
    writeFileSync(join(programs, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  vi.stubEnv('PATH', programs)
  try {
    const kernel = lockWithKernel(join(directory, 'LOCK'), 'linux')
    expect(kernel).toMatchObject({ isLocked: false })
    if (kernel !== 'taken') closeSync(kernel.fd)
  } finally {
    vi.unstubAllEnvs()
  }
})

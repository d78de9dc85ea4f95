// Real processes on a real disk: a kill or an injected error at the n-th system call, and power cuts of the block
// device. Acknowledged writes must survive.
import { spawn, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createRandom, noMetrics, silentLogger, systemClock } from '@quorate/core'
import { build } from 'esbuild'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { fsStorage } from '@quorate/storage-fs'
import { forbidAssertions } from '../support/assertions.ts'

beforeEach(forbidAssertions)

const here = dirname(fileURLToPath(import.meta.url))
const root = mkdtempSync(join(tmpdir(), 'quorate-strace-'))
const program = join(root, 'writer.mjs')
const KILLS = Number(process.env['QUORATE_KILLS'] ?? 6)
const CUTS = Number(process.env['QUORATE_POWER_CUTS'] ?? 5)

beforeAll(async () => {
  await build({
    entryPoints: [join(here, '../support/process/writer.ts')],
    outfile: program,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    conditions: ['@quorate/source'],
    logLevel: 'error',
  })
})
afterAll(() => {
  if (hasLoop) sh('umount', mounted)
  rmSync(root, { recursive: true, force: true })
})

/** Whether a tool can be used; where it must be there and is not, the test fails. */
function usable(what: string, works: boolean): boolean {
  if (!works && process.env['QUORATE_REQUIRE_TOOLS'] === '1')
    throw new Error(`${what} cannot be used here`)
  if (!works) console.log(`skipped: ${what} cannot be used here`)
  return works
}

const hasStrace = usable(
  'strace',
  spawnSync('strace', ['-qq', '-o', '/dev/null', '-e', 'inject=fsync:error=EIO:when=1', 'true'])
    .status === 0,
)

/** What a directory holds; throws where an entry is not the one that was written. */
async function kept(directory: string): Promise<number> {
  const storage = fsStorage(directory, { segmentBytes: 32_768, ringBytes: 65_536 })
  const clock = systemClock()
  await storage.open({ cluster: 'c', host: 'a', clock, logger: silentLogger, metrics: noMetrics })
  const { lastIndex, tail, hardState } = await storage
    .group('g', { name: 'test', format: 1 })
    .load()
  expect(tail.length).toBe(lastIndex)
  for (const { index, payload } of tail) expect(payload).toEqual(new Uint8Array(1000).fill(index))
  expect(hardState?.[0] ?? 0).toBe((lastIndex - (lastIndex % 5)) & 0xff)
  await storage.close()
  return lastIndex
}

function lastNumber(lines: readonly string[]): number {
  return Number(lines.findLast((line) => /^\d+$/.test(line)) ?? 0)
}

function underStrace(
  inject: string,
  directory: string,
): { readonly lines: string[]; readonly status: number | null } {
  const arguments_ = [
    '-f',
    '-qq',
    '-o',
    '/dev/null',
    '-e',
    `trace=${inject.split(':')[0]}`,
    '-e',
    `inject=${inject}`,
  ]
  const { stdout, status } = spawnSync(
    'strace',
    [...arguments_, process.execPath, program, directory, '60'],
    {
      encoding: 'utf8',
      timeout: 60_000,
      killSignal: 'SIGKILL',
      env: { ...process.env, UV_USE_IO_URING: '0' },
    },
  )
  expect(stdout).not.toContain('assertion failed')
  return { lines: stdout.split('\n').filter((line) => line !== ''), status }
}

describe.skipIf(!hasStrace)('a process under strace', () => {
  it.each(['fdatasync', 'fsync', 'pwrite64', 'rename', 'unlink'])(
    'loses no acknowledged write when it is killed at any %s call',
    async (call) => {
      let when = 1
      let kills = 0
      for (let round = 0; round < KILLS; round++) {
        const directory = join(root, `kill-${call}-${when}`)
        const { lines, status } = underStrace(`${call}:signal=SIGKILL:when=${when}`, directory)
        const acked = lastNumber(lines)
        const left = existsSync(directory) ? await kept(directory) : 0
        expect(left, `${call} ${when}`).toBeGreaterThanOrEqual(acked)
        rmSync(directory, { recursive: true, force: true })
        if (status === 0) break
        kills++
        when += 1 + (round >> 1) * (call === 'fdatasync' || call === 'pwrite64' ? 7 : 1)
      }
      expect(kills, 'runs that were killed').toBeGreaterThan(0)
    },
  )

  it('reports NO_SPACE for a write on a full disk, and continues', async () => {
    let refusals = 0
    for (let round = 0; round < KILLS; round++) {
      // Calls are counted thread by thread; opening makes fewer than this, and fails on a full disk.
      const when = 9 + round * 9
      const directory = join(root, `full-${when}`)
      const { lines, status } = underStrace(`pwrite64:error=ENOSPC:when=${when}`, directory)
      expect([lines.at(-1), status], `pwrite64 ${when}`).toEqual(['closed', 0])
      expect(await kept(directory)).toBe(60)
      refusals += lines.filter((line) => line === 'full').length
    }
    expect(refusals, 'writes that were refused').toBeGreaterThan(0)
  })

  it('reports a full quota (EDQUOT) like a full disk, and continues', async () => {
    const directory = join(root, 'quota')
    const { lines, status } = underStrace('pwrite64:error=EDQUOT:when=18', directory)
    expect([lines.includes('full'), lines.at(-1), status]).toEqual([true, 'closed', 0])
    expect(await kept(directory)).toBe(60)
  })

  it('stops with STORAGE_FAILED after a failed fdatasync', async () => {
    for (let when = 2; when < 2 + KILLS * 9; when += 9) {
      const directory = join(root, `eio-${when}`)
      const { lines, status } = underStrace(`fdatasync:error=EIO:when=${when}`, directory)
      expect([lines.at(-1), status]).toEqual(['STORAGE_FAILED', 74])
      expect(await kept(directory)).toBeGreaterThanOrEqual(lastNumber(lines))
    }
  })
})

const image = join(root, 'disk.img')
const mounted = join(root, 'mounted')

function sh(command: string, ...arguments_: string[]): boolean {
  return spawnSync(command, arguments_, { stdio: 'ignore' }).status === 0
}

function mountImage(): boolean {
  mkdirSync(mounted)
  return (
    sh('truncate', '-s', '64M', image) &&
    sh('mkfs.ext4', '-q', '-F', image) &&
    sh('mount', '-o', 'loop,commit=300', image, mounted)
  )
}

const hasLoop = usable('an ext4 image on a loop device', mountImage())

/** Waits until no thread of a process is in a system call any more. */
async function untilStopped(pid: number): Promise<void> {
  const isStopped = (thread: string): boolean =>
    /^State:\s+[Tt]/m.test(readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8'))
  const isDone = (): boolean => readdirSync(`/proc/${pid}/task`).every(isStopped)
  await eventually(isDone, Boolean, 1)
}

/**
 * Cuts the power once so much is acknowledged: what the block device has at that moment is what is
 * left. Returns whether everything acknowledged is there, as it was written.
 */
async function isAllThereAfterCut(
  name: string,
  wanted: number,
  wrapper: readonly string[] = [],
): Promise<boolean> {
  const directory = join(mounted, `data-${name}`)
  const writer = [program, directory, '100000']
  const [command, ...rest] = [...wrapper, process.execPath, ...writer] as [string, ...string[]]
  // A separate process group, so that a signal also reaches a wrapper of the writer.
  const child = spawn(command, rest, { stdio: ['ignore', 'pipe', 'inherit'], detached: true })
  const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()))
  let acked = 0
  const reached = new Promise<void>((resolve, reject) => {
    child.once('error', reject)
    child.stdout.on('data', (text: Buffer) => {
      acked = Math.max(acked, lastNumber(text.toString().split('\n').slice(0, -1)))
      if (acked >= wanted) resolve()
    })
    ended.then(() => reject(new Error('the writer ended by itself')), reject)
  })
  await reached
  const before = acked
  const copy = join(root, `${name}.img`)
  const place = join(root, `place-${name}`)
  // The copy takes time, and the disk must not change meanwhile.
  process.kill(-(child.pid ?? 0), 'SIGSTOP')
  await untilStopped(child.pid ?? 0)
  cpSync(image, copy)
  process.kill(-(child.pid ?? 0), 'SIGKILL')
  await ended
  mkdirSync(place)
  expect(sh('mount', '-o', 'loop', copy, place)).toBe(true)
  try {
    return await kept(join(place, `data-${name}`)).then(
      (left) => left >= before,
      () => false,
    )
  } finally {
    sh('umount', place)
    rmSync(copy)
    rmSync(directory, { recursive: true, force: true })
  }
}

describe.skipIf(!hasLoop)('a power cut', () => {
  it('at any moment loses no acknowledged write', async () => {
    const seed = Number(process.env['QUORATE_SEED'] ?? 5)
    const random = createRandom(seed)
    for (let cut = 0; cut < CUTS; cut++) {
      const wanted = 1 + random.below(300)
      const isThere = await isAllThereAfterCut(`cut-${cut}`, wanted)
      expect(isThere, `QUORATE_SEED=${seed}, cut ${cut} after ${wanted}`).toBe(true)
    }
  })

  // A control: these simulated power cuts do lose data that was not synced.
  it.skipIf(!hasStrace)(
    'loses acknowledged writes if syncs are disabled (negative control)',
    { tags: 'soak' },
    async () => {
      const lying = ['strace', '-f', '-qq', '-o', '/dev/null']
      const inject = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:retval=0']
      expect(await isAllThereAfterCut('lying', 40, [...lying, ...inject])).toBe(false)
    },
  )
})

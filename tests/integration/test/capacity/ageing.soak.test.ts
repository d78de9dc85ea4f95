// Memory and disk use level off under a long mixed load on a fixed set of data.
//
// AGEING_CALLS sets the length. Caches and sessions take a million calls to fill, so a much shorter run fails.
// With default limits the log takes several million calls to fill, so its plateau is tested with smaller limits.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes.ts'
import { directoryBytes, sizing } from '../support/sizing.ts'
import type { AgeingSample, AgeingSettings } from './ageing-process.ts'

const CALLS = Number(process.env['AGEING_CALLS'] ?? 2_000_000)
const SEED = Number(process.env['SOAK_SEED'] ?? 1)
const SAMPLES = 2 * Math.ceil(CALLS / 100_000)
const IDS = ['a', 'b', 'c']
const MIB = 1_048_576
/**
 * Most objects of a call die before a young generation of this size is full. Helper threads only wait on busy cores.
 *
 * Set no minimum size. It would also apply to the log's writer threads, which allocate so little that they would never
 * collect garbage, and their garbage would look like a leak.
 */
const NODE_FLAGS = [
  '--expose-gc',
  '--max-semi-space-size=32',
  '--single-threaded-gc',
  '--no-flush-bytecode',
]

type Size = 'heap' | 'buffers' | 'resident' | 'disk'
type Sample = AgeingSample & { readonly disk: number }

function peakMiB(samples: readonly Sample[], size: Size): number {
  return Math.max(...samples.map((sample) => sample[size])) / MIB
}

function print(sample: Sample): void {
  const { calls, cpuSeconds, failures } = sample
  const sizes = (['heap', 'buffers', 'resident', 'disk'] as const).map(
    (size) => `${size} ${(sample[size] / MIB).toFixed(1)}`,
  )
  process.stdout.write(
    `${calls} calls: ${sizes.join(', ')} MiB; CPU ${Math.round(cpuSeconds)} s; failed ${JSON.stringify(failures)}\n`,
  )
}

/** Runs the load in a process of its own, whose memory holds nothing of the test runner. */
async function run(
  load: Pick<AgeingSettings, 'samples' | 'callsPerSample' | 'limits'>,
): Promise<readonly Sample[]> {
  const root = mkdtempSync(join(tmpdir(), 'quorate-ageing-'))
  onTestFinished(() => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  const [program, data] = [join(root, 'ageing.mjs'), join(root, 'data')]
  mkdirSync(data)
  await build({
    entryPoints: [join(import.meta.dirname, 'ageing-process.ts')],
    outfile: program,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    conditions: ['@quorate/source'],
    external: ['classic-level'],
    banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
  })
  const ports = await freePorts(IDS.length)
  const settings: AgeingSettings = {
    data,
    peers: Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`])),
    seed: SEED,
    ...load,
  }
  const child = fork(program, [JSON.stringify(settings)], { execArgv: NODE_FLAGS })
  onTestFinished(() => void child.kill('SIGKILL'))
  const samples: Sample[] = []
  child.on('message', (message: AgeingSample) => {
    const sample = { ...message, disk: directoryBytes(data) }
    samples.push(sample)
    print(sample)
  })
  expect(await once(child, 'close')).toEqual([0, null])
  return samples
}

test(
  `memory levels off within ${CALLS} mixed calls (seed ${SEED})`,
  { timeout: 600_000 + 10 * CALLS },
  async () => {
    const samples = await run({ samples: SAMPLES, callsPerSample: Math.ceil(CALLS / SAMPLES) })
    expect(samples).toHaveLength(SAMPLES)

    // A busy machine may time out a few calls.
    const failed = Object.values(samples.at(-1)!.failures).reduce((sum, count) => sum + count, 0)
    expect.soft(failed, 'failed calls').toBeLessThan(CALLS / 100)

    // Snapshots empty the log caches, so sizes rise and fall. Compare the peaks of the two halves of the run.
    // Caches are full in both halves, so the margins cover only the timing of snapshots and, for resident memory, the
    // allocator. A tenth of the buffers is about 8 bytes per call and host: a wider margin would hide a leak.
    const [early, late] = [samples.slice(0, SAMPLES / 2), samples.slice(SAMPLES / 2)]
    const growth = (size: Size): number => peakMiB(late, size) / peakMiB(early, size)
    expect.soft(growth('heap'), 'growth of the heap').toBeLessThan(1.15)
    expect.soft(growth('buffers'), 'growth of buffers').toBeLessThan(1.1)
    expect.soft(growth('resident'), 'growth of resident memory').toBeLessThan(1.2)
    const volumeMiB = sizing('recommended volume', { data: MIB }) / MIB
    expect.soft(peakMiB(samples, 'disk') / IDS.length, 'disk per host').toBeLessThan(volumeMiB)
  },
)

test(`disk use levels off with small segments and frequent snapshots (seed ${SEED})`, async () => {
  const limits = { segmentBytes: MIB / 8, everyBytes: MIB / 16 }
  const samples = await run({ samples: 8, callsPerSample: 6_250, limits })
  expect(samples).toHaveLength(8)

  // Four key shards, two custom shards and the map keep two intervals each, and half of the log may be garbage.
  // The spare segment, the ballast and both ends of the log come on top, as do the snapshots.
  const logBytes = 2 * 7 * 2 * limits.everyBytes + 4 * limits.segmentBytes
  const snapshotsMiB = 1
  expect(peakMiB(samples, 'disk') / IDS.length).toBeLessThan(logBytes / MIB + snapshotsMiB)
  const [early, late] = [samples.slice(0, 4), samples.slice(4)]
  expect(peakMiB(late, 'disk') / peakMiB(early, 'disk')).toBeLessThan(1.3)
}, 600_000)

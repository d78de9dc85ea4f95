// Traces that are kept in files, since Quint takes far longer to make them than the cores to replay them.
import { readFileSync, writeFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'
import type { Trace } from './itf.ts'
import type { Simulation } from './quint.ts'
import { fingerprint, simulate } from './quint.ts'

interface Recording<E, R> {
  readonly fingerprint: string
  readonly traces: readonly Trace<E, R>[]
}

/** Runs a simulation and writes its traces to a file. */
export function record(file: URL, simulation: Simulation): void {
  const text = JSON.stringify({
    fingerprint: fingerprint(simulation),
    traces: simulate(simulation),
  })
  writeFileSync(file, brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } }))
}

/** The traces of a file. Throws if they are from another specification or simulation. */
export function recorded<E, R>(file: URL, simulation: Simulation): readonly Trace<E, R>[] {
  const recording = JSON.parse(brotliDecompressSync(readFileSync(file)).toString()) as Recording<
    E,
    R
  >
  if (recording.fingerprint === fingerprint(simulation)) return recording.traces
  throw new Error(`${file.pathname} is out of date: run this test with QUORATE_REWRITE=1`)
}

// Every coverage mark in the sources, shared ones included, is hit by some test: a subtle branch that no
// test reaches could break unnoticed.
import { readFileSync, readdirSync } from 'node:fs'
import type { Limits, Tracer } from '@quorate/core'
import { runTranscript } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftOptions } from '../src/index.ts'
import { raft } from '../src/index.ts'
import { chaos } from './simulation/chaos.ts'
import { commands, optionsIn } from './support/commands.ts'
import { connectivity } from './support/connectivity.ts'
import { edges } from './edges/edges.ts'
import { format } from './support/format.ts'
import { pairs } from './support/pairs.ts'
import { refills } from './support/refills.ts'
import { returning } from './support/returning.ts'
import { scenarios } from './scenarios/scenarios.ts'
import { sleeping } from './support/sleeping.ts'
import { witnesses } from './support/witnesses.ts'

/** What a pattern finds in the sources of a folder. */
function namesIn(folder: string, pattern: RegExp): readonly string[] {
  const sources = new URL(folder, import.meta.url)
  return readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => readFileSync(new URL(file, sources), 'utf8'))
    .flatMap((text) => [...text.matchAll(pattern)].map(([, name]) => name as string))
}

test('the scenarios reach every coverage mark in the sources', () => {
  const hit = new Set<string>()
  const tracer: Tracer = { enabled: true, event() {}, mark: (name) => void hit.add(name) }
  const own = namesIn('../src/', /mark\(\s*'([^']+)'/g)
  const shared = namesIn('../../core/src/algorithm/', /markShared\(\s*'([^']+)'/g)
  const named = [...own, ...shared.map((name) => `raft/${name}`)]
  expect(named.length).toBe(new Set(named).size)

  const folder = new URL('testdata/', import.meta.url)
  for (const file of readdirSync(folder)) {
    const text = readFileSync(new URL(file, folder), 'utf8')
    const consensus = raft(optionsIn(text, 'raft') as RaftOptions)
    runTranscript(text, {
      consensus: { ...consensus, create: (init) => consensus.create({ ...init, tracer }) },
      limits: optionsIn(text, 'limits') as Partial<Limits>,
      commands,
      ...format,
    })
  }
  const cases = [scenarios, edges, refills, returning, pairs, sleeping, connectivity, witnesses]
  for (const all of cases) for (const run of Object.values(all)) run({ tracer })
  for (let seed = 1; seed <= 30; seed++) chaos({ seed, steps: 1_500, changes: true, tracer })

  expect([...hit].sort()).toEqual(named.sort())
})

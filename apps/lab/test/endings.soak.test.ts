// The ending of each lesson fails without its rule and passes with it, and each “what if” reaches its end.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { withoutRules } from '../bundle.mjs'
import { LESSONS } from '../src/lessons/catalog.ts'
import { engines, enginesWithout } from '../src/lessons/engines.ts'
import { branchOf, failingSeed, play, playEnding } from '../src/lessons/run.ts'

const VIOLATIONS = {
  raft: 'leader-completeness',
  synod: 'both red and blue',
  paxos: 'commit-durable',
  reads: 'read x = 1 after x = 2',
  hashing: 'minimal movement',
  shards: '12 of 12 keys',
  failover: 'availability',
  scaling: 'stability',
  transactions: 'the total is 170',
}

const outdir = mkdtempSync(join(tmpdir(), 'quorate-rules-'))
beforeAll(() => build({ ...withoutRules, outdir, outExtension: { '.js': '.mjs' } }))
afterAll(() => rmSync(outdir, { recursive: true }))

describe.each(LESSONS)('$en.title', ({ en: lesson, zh }) => {
  it('has a violation only without its rule', async () => {
    const without = await enginesWithout(pathToFileURL(join(outdir, 'without.mjs')), lesson.name)
    const seed = await failingSeed(lesson, without)
    const found: unknown[] = []
    const states: unknown[] = []
    for (const each of [without, engines]) {
      const world = await lesson.open(each, seed)
      found.push(await playEnding(lesson, world))
      states.push(world.state())
      world.close()
    }
    expect(found, `seed ${seed}`).toEqual([
      expect.stringContaining(VIOLATIONS[lesson.name]),
      undefined,
    ])
    const texts = [lesson, zh].map(({ ending }) => ending.violation(states[0]))
    expect(texts.join()).not.toMatch(/\?|undefined|epoch/)
    expect(texts[1]).toMatch(/\p{Script=Han}/u)
  })

  it.each(lesson.whatIfs)('answers $question', async (whatIf) => {
    const world = await branchOf(lesson, whatIf, engines)
    const start = await play(world, whatIf.plays)
    expect(whatIf.plays.at(-1)?.isOver(world.state(), start)).toBe(true)
    world.close()
  })
})

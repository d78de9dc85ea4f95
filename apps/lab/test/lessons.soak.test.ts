// The lessons: each step ends as its text says.
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import type { LabState } from '../src/engine/lab.ts'
import { LESSONS } from '../src/lessons/catalog.ts'
import { engines } from '../src/lessons/engines.ts'
import { failoverLesson } from '../src/lessons/failover.ts'
import type { AnyLesson, Lesson } from '../src/lessons/lesson.ts'
import { groupIn, leaderIn } from '../src/lessons/lesson.ts'
import { paxosLesson } from '../src/lessons/paxos.ts'
import { held } from '../src/lessons/placement.ts'
import { raftLesson } from '../src/lessons/raft.ts'
import { readsLesson } from '../src/lessons/reads.ts'
import { SEED, branchOf, play } from '../src/lessons/run.ts'
import { scalingLesson } from '../src/lessons/scaling.ts'
import { transactionsLesson } from '../src/lessons/transactions.ts'

type Run = { start: unknown; state: unknown; why: string | undefined }[]
const runs = new Map<AnyLesson, Run>()

/** The states around each step. Each lesson is played once for all tests. */
async function runOf(lesson: AnyLesson): Promise<Run> {
  const run = runs.get(lesson) ?? []
  if (run.length > 0) return run
  const world = await lesson.open(engines, SEED)
  for (const step of lesson.steps) {
    const start = await play(world, [step])
    run.push({ start, state: world.state(), why: world.verdict?.().why })
  }
  world.close()
  runs.set(lesson, run)
  return run
}

describe.each(LESSONS)('$en.title', ({ en: lesson, zh }) => {
  it('is listed in the documentation in both languages', () => {
    const list = readFileSync(new URL('../../../docs/learn.md', import.meta.url), 'utf8')
    expect(list).toContain(`"lab/${lesson.name}.html" target="_self">${lesson.title}<`)
    expect(list).toContain(
      `"lab/${lesson.name}.zh.html" target="_self" lang="zh-Hans">${zh.title}<`,
    )
  })

  it('has one right answer to each question, and a text for everything', () => {
    const texts = [...lesson.steps, ...zh.steps].flatMap(
      ({ title, before, question, answers, code }) => [
        title,
        question,
        code.meaning,
        ...before,
        ...answers.map(({ text }) => text),
      ],
    )
    expect(texts.filter((text) => typeof text !== 'string' || text === '')).toEqual([])
    const untranslated = zh.whatIfs.filter(({ answer }) => !/\p{Script=Han}/u.test(answer))
    expect(untranslated).toEqual([])
    const right = lesson.steps.map(({ answers }) => answers.filter(({ isRight }) => isRight).length)
    expect(right).toEqual(lesson.steps.map(() => 1))
  })

  it('ends each step with a text that knows what has happened', async () => {
    for (const [at, { start, state, why }] of (await runOf(lesson)).entries()) {
      const texts = [lesson, zh].flatMap(({ steps }) => steps[at]!.after(state, start))
      expect(why).toBeUndefined()
      expect(texts.join(' ')).not.toMatch(/\?|undefined|NaN/)
    }
  })
})

/** Plays a lesson, and looks at its store after each step. */
async function seenIn<S, C, T>(lesson: Lesson<S, C>, look: (state: S) => T): Promise<readonly T[]> {
  return (await runOf(lesson)).map(({ state }) => look(state as S))
}

it.each([raftLesson, paxosLesson])('$title: leaders are lost and replaced', async (lesson) => {
  const states = await seenIn(lesson, (state) => state)
  const [first, second, third, fourth, last] = states.map(leaderIn)
  expect(first).not.toBe('?')
  expect([second, fourth]).toEqual([first, '?'])
  expect(third).not.toBe(first)
  expect(last).not.toBe('?')
  const indexes = groupIn(states.at(-1)!).replicas.map(({ appliedIndex }) => appliedIndex)
  expect(new Set(indexes).size).toBe(1)
  expect(indexes).toHaveLength(5)
})

it.each([raftLesson, paxosLesson])('$title: shows what its texts describe', async (lesson) => {
  const [elected, , replaced, stuck, back] = await seenIn(lesson, (state) => state)
  for (const { replicas } of [groupIn(elected!), groupIn(replaced!)]) {
    const others = replicas.filter(({ role }) => role !== 'leader')
    expect(others.map(({ role }) => role)).toEqual(replicas.slice(1).map(() => 'follower'))
    expect(new Set(replicas.flatMap((view) => [view.lastIndex, view.commitIndex])).size).toBe(1)
  }
  // The version of a key is the index of its entry: the outline has to be y = 2 itself.
  const outline = groupIn(stuck!).replicas.map(({ lastIndex }) => lastIndex)
  const version = /version (\d+)/.exec(
    back!.happenings.find(({ text }) => text.startsWith('"y"'))!.text,
  )
  expect(outline).toEqual([Number(version?.[1]), Number(version?.[1])])
})

it('moves no more replicas than the new host needs, and gives the lost ones to others', async () => {
  const shares = (state: LabState) =>
    state.hosts.map(({ id }) => held(state, id)).toSorted((a, b) => a - b)
  const [grown, rested, drained] = await seenIn(scalingLesson, shares)
  const [failed, replaced, back] = await seenIn(failoverLesson, shares)
  expect([rested, drained?.[0]]).toEqual([grown, 0])
  expect(grown).toEqual([7, 7, 7, 7, 8])
  expect(failed).toEqual(grown)
  expect([replaced?.[0], replaced?.reduce((sum, count) => sum + count)]).toEqual([0, 36])
  expect(back).toEqual([7, 7, 7, 7, 8])
})

it('reads what its steps are about', async () => {
  const answers = await seenIn(
    readsLesson,
    ({ happenings }) => happenings.find(({ text }) => text.includes(' reads '))?.text,
  )
  expect(answers.map((text) => text?.replace(/^./, 'host'))).toEqual([
    'host reads the newest "x": "1"',
    'host reads the newest "x": "1"',
    'host reads its own copy of "x": "1"',
    'host reads the newest "x": no answer, TIMEOUT',
    'host reads the newest "x": no answer, TIMEOUT',
  ])
})

it('commits a transfer whose coordinator dies after the decision, and aborts one before it', async () => {
  const states = await seenIn(transactionsLesson, (state) => state)
  const rows = states.map(({ coordinator, accounts: [ann, zoe], read }) => [
    coordinator,
    ann?.balance,
    zoe?.balance,
    zoe?.staged,
    read,
  ])
  expect(rows).toEqual([
    ['decide', 100, 100, 130, undefined],
    ['resolve', 70, 100, 130, undefined],
    ['dead', 70, 130, undefined, 130],
    ['dead', 70, 130, undefined, undefined],
  ])
  expect(states[1]?.accounts[0]?.decision).toBe('commit')
  const [primary, other] = states[3]!.shards.map(({ replicas, leader }) =>
    replicas
      .find(({ host }) => host === leader)!
      .entries.map(({ text }) => text)
      .join(),
  )
  expect(primary).toMatch(/decide ann−30.*forget.*try abort/)
  expect(other).toMatch(/prepare zoe\+30.*recover commit.*prepare zoe\+30.*recover abort/)
})

it.each(transactionsLesson.whatIfs)('transfers exactly once: $question', async (whatIf) => {
  const world = await branchOf(transactionsLesson, whatIf, engines)
  await play<unknown, unknown>(world, whatIf.plays)
  expect(world.state()).toMatchObject({ accounts: [{ balance: 70 }, { balance: 130 }] })
  world.close()
})

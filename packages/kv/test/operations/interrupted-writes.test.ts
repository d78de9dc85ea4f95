// A write is ended at each stage, by its signal and by its deadline: the error says whether it may have been applied.
import { expect, test } from 'vitest'
import { AskedRouter, refusal, result } from '../support/asked-router.ts'
import { put } from '../support/machine.ts'

/** What the first attempt is answered, and whether the write may have been applied then. */
const stages = [
  { stage: 'an attempt without an answer', answer: undefined, isUnknown: true },
  { stage: 'an attempt with an unknown outcome', answer: 'OUTCOME_UNKNOWN', isUnknown: true },
  { stage: 'a refused attempt', answer: 'UNAVAILABLE', isUnknown: false },
] as const

for (const code of ['ABORTED', 'TIMEOUT']) {
  test.each(stages)(`a write that would end with ${code} after $stage`, async (stage) => {
    const asked = new AskedRouter()
    const stop = new AbortController()
    const body = { comparisons: [], success: [put('k', 'v')], failure: [] }
    const outcome = asked.router
      .transact(0, body, { signal: stop.signal, timeoutMs: 1 }, 'put')
      .catch((error: unknown) => error)
    asked.next().reply(result(100))
    const first = asked.next()
    if (stage.answer !== undefined) first.reply(refusal(stage.answer))
    if (code === 'ABORTED') stop.abort()
    else asked.clock.advance(1_000)
    expect(await outcome).toMatchObject({ code: stage.isUnknown ? 'OUTCOME_UNKNOWN' : code })
    expect(asked.sent).toEqual([])
  })
}

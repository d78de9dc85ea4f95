// A batch that an engine gets in several parts, of which one fails.
import { QuorateError } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { MachineEngine } from '../support/machine-engine.ts'

const put = (key: string, value: string) => ({ type: 'put', key, value }) as const
const ops = [put('k', 'first'), put('a', ''), put('k', 'last'), put('b', '')]

function failingOnce(error: QuorateError): MachineEngine {
  const engine = new MachineEngine()
  engine.opsMax = 2
  engine.before = () => {
    if (engine.calls.length === 1) throw error
  }
  return engine
}

describe('a batch in parts', () => {
  test('reports no write as done that an earlier part can still overwrite', async () => {
    const engine = failingOnce(new QuorateError('OUTCOME_UNKNOWN', 'no answer'))
    const store = engine.store()
    const error = (await store.batch(ops).catch((thrown: unknown) => thrown)) as QuorateError
    expect(error.code).toBe('OUTCOME_UNKNOWN')
    await engine.transact(engine.calls[0]!.body!, { what: 'the late part' })
    expect((await store.get('k'))?.text()).toBe('first')
    const codes = (error.details['results'] as QuorateError[]).map(({ code }) => code)
    expect(codes).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN', 'UNAVAILABLE', 'UNAVAILABLE'])
  })

  test('is not written with a gap', async () => {
    const engine = failingOnce(new QuorateError('UNAVAILABLE', 'no leader'))
    await expect(engine.store().batch(ops)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(engine.keys()).toEqual([])
  })

  test('waits for no other part after one has timed out', async () => {
    const engine = new MachineEngine()
    engine.opsMax = 2
    engine.before = ({ timeoutMs = 0 }) => {
      engine.clock.advance(timeoutMs)
      throw new QuorateError('TIMEOUT', 'no leader')
    }
    const start = engine.clock.now()
    await expect(engine.store().batch(ops, { timeoutMs: 1_000 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    expect(engine.clock.now() - start).toBeLessThan(1_100)
  })
})

// How errors are passed to loggers, and how they appear in JSON log lines.
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import type { LogFields } from '../src/index.ts'
import { QuorateError, silentLogger } from '../src/index.ts'
import { readableErrors } from '../src/internal.ts'

it('readableErrors serialises code, message and cause without replacing the error object', () => {
  const lines: LogFields[] = []
  const logger = readableErrors({ ...silentLogger, warn: (fields) => void lines.push(fields) })
  const cause = Object.assign(new Error('EIO: read'), { code: 'EIO' })
  const error = new QuorateError('STORAGE_FAILED', 'the disk fails', { cause })
  const endless = new Error('endless')
  endless.cause = endless
  logger.warn({ error, host: 'a' }, 'it has failed')
  logger.warn({ error: Object.freeze(new Error('frozen')), endless }, 'again')
  expect(lines[0]?.error).toBe(error)
  expect(JSON.parse(JSON.stringify(lines[0]))).toEqual({
    error: {
      code: 'STORAGE_FAILED',
      message: 'the disk fails',
      cause: { code: 'EIO', message: 'EIO: read' },
    },
    host: 'a',
  })
  expect(JSON.stringify(lines[1])).toContain('endless')
})

it.each(['debug', 'info', 'warn', 'error'] as const)(
  'readableErrors forwards a log call of level %s with its message and fields',
  (level) => {
    const lines: string[] = []
    const write = (fields: LogFields, message: string): void =>
      void lines.push(message + JSON.stringify(fields))
    const error = runInNewContext('new Error("foreign", { cause: 5 })') as unknown
    const own = Object.assign(new Error('hidden'), { toJSON: () => 'own' })
    readableErrors({ ...silentLogger, [level]: write })[level]({ own, error }, 'text')
    expect(lines).toEqual(['text{"own":"own","error":{"message":"foreign","cause":5}}'])
    expect(Object.keys(error as object)).toEqual([])
  },
)

it('readableErrors serialises at most five nested causes', () => {
  const error = new Error('again')
  error.cause = error
  readableErrors(silentLogger).warn({ error }, '')
  expect(JSON.stringify(error).match(/again/g)).toHaveLength(6)
})

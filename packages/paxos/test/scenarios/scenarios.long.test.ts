// Runs each whole-group scenario as a test of its own.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { scenarios } from './scenarios.ts'

test.each(Object.entries(scenarios))('%s', (_name, verify) => {
  verify({ tracer: noTracer })
})

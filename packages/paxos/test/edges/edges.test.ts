// Runs each edge case as a test of its own.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { edges } from './edges.ts'

test.each(Object.entries(edges))('%s', (_name, verify) => {
  verify({ tracer: noTracer })
})

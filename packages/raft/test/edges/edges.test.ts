// Odd cases, one by one.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { edges } from './edges.ts'

test.each(Object.entries(edges))('%s', (_name, check) => check({ tracer: noTracer }))

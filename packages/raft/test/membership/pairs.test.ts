// Runs each scenario in which one of two voters loses its data.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { pairs } from '../support/pairs.ts'

test.each(Object.entries(pairs))('%s', (_name, check) => check({ tracer: noTracer }))

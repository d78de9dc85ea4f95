// Groups of two in which one loses what it had, one case after the other.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { pairs } from '../support/pairs.ts'

test.each(Object.entries(pairs))('%s', (_name, check) => check({ tracer: noTracer }))

// Partial connectivity, one pattern after the other.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { connectivity } from '../support/connectivity.ts'

test.each(Object.entries(connectivity))('%s', (_name, check) => check({ tracer: noTracer }))

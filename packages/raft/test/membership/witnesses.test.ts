// Witnesses that come, go and return, one case after the other.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { witnesses } from '../support/witnesses.ts'

test.each(Object.entries(witnesses))('%s', (_name, check) => check({ tracer: noTracer }))

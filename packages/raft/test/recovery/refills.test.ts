// Refills on request, one by one.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { refills } from '../support/refills.ts'

test.each(Object.entries(refills))('%s', (_name, check) => check({ tracer: noTracer }))

// Runs each scenario in which witnesses are added, removed or converted.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { witnesses } from '../support/witnesses.ts'

test.each(Object.entries(witnesses))('%s', (_name, check) => check({ tracer: noTracer }))

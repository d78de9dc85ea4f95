// Runs each scenario in which only some links between the members work.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { connectivity } from '../support/connectivity.ts'

test.each(Object.entries(connectivity))('%s', (_name, check) => check({ tracer: noTracer }))

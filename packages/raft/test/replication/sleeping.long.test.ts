// Runs each scenario of groups that hibernate (stop their heartbeats while idle) and wake.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { sleeping } from '../support/sleeping.ts'

test.each(Object.entries(sleeping))('%s', (_name, check) => check({ tracer: noTracer }))

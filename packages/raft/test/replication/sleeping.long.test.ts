// Groups that sleep and wake, one case after the other.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { sleeping } from '../support/sleeping.ts'

test.each(Object.entries(sleeping))('%s', (_name, check) => check({ tracer: noTracer }))

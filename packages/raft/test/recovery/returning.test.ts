// Replicas that come back with nothing, one case after the other.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { returning } from '../support/returning.ts'

test.each(Object.entries(returning))('%s', (_name, check) => check({ tracer: noTracer }))

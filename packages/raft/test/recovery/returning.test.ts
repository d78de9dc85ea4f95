// Runs each scenario in which a replica returns without its data.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { returning } from '../support/returning.ts'

test.each(Object.entries(returning))('%s', (_name, check) => check({ tracer: noTracer }))

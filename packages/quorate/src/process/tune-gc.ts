// Garbage collector settings for a process that runs only a host. An embedded store leaves them to its application.
import { setFlagsFromString } from 'node:v8'

/**
 * Lets the heap grow by V8's largest default factor between full collections, within the heap limit as before. V8 counts
 * buffers towards that growth, and a host has a small heap and many short-lived buffers: by default it collects every second.
 */
export function tuneGarbageCollector(): void {
  if (process.execArgv.some((flag) => /^--heap.growing.percent/.test(flag))) return
  setFlagsFromString('--heap-growing-percent=300')
}

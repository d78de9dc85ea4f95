// Runs asynchronous work one piece at a time, in the order of the calls.
export type Queue = <T>(work: () => Promise<T>) => Promise<T>

export function queue(): Queue {
  let last: Promise<unknown> = Promise.resolve()
  return (work) => (last = last.then(work, work)) as ReturnType<typeof work>
}

// The side of a host's process that responds to the calls of `process-hosts.ts`.

/** Runs a call of a schedule on one host. */
export type Answer = (shard: number, name: string, args: readonly unknown[]) => Promise<unknown>

/** Reports that the host is ready, and responds until the parent exits. */
export function answerParent(answer: Answer): void {
  process.on('disconnect', () => process.exit())
  process.on('message', ([call, shard, name, args]: [number, number, string, unknown[]]) => {
    answer(shard, name, args).then(
      (value) => process.send!([call, value]),
      ({ code, message }: Error & { code?: string }) =>
        process.send!([call, null, { code, message }]),
    )
  })
  process.send!([0])
}

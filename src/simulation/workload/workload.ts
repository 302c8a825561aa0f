/** The interface through which a run drives its clients. */

export interface Workload {
  /** The kind of workload, for reports. */
  readonly name: string
  /** A consumer outlives the other workloads, until it has read everything. */
  readonly isConsumer: boolean
  /** Runs until `isOver` returns true, then resolves once no request is in flight. */
  run(isOver: () => boolean): Promise<void>
  /** Runs on the healthy cluster with these topics, before any workload does. */
  prepare?(topics: readonly string[]): Promise<void>
  /** Resolves when the workload has completed new work. The run calls it while a fault lasts that the cluster must mask. */
  awaitProgress?(): Promise<void>
}

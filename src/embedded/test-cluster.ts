/**
 * A cluster under a test's control: kill nodes, partition the network, inject request faults, and advance
 * time. Real and simulated clusters share this interface.
 */
import type { Cluster, ClusterOptions } from '../client/internal.ts'
import type { Duration } from './duration.ts'
import type { ApiName } from './faults/error-responses.ts'
import type { DelayFault, FailFault, Fault } from './faults/fault-rules.ts'

export interface AdvanceOptions {
  /**
   * Counts the time against the sessions of running group members too, as if their processes had been paused. In a simulation,
   * they still send heartbeats during the first minute.
   */
  readonly expireMembers?: boolean
}

export interface TestCluster extends AsyncDisposable {
  /** The ids of all nodes, running or not, starting at 1. */
  readonly nodes: readonly number[]
  /** Stops a node like SIGKILL, without a controlled shutdown. Its data stays. */
  kill(node: number): Promise<void>
  /** Starts a node again and resolves when it is ready. A running node is killed first. */
  restart(node: number): Promise<void>
  /**
   * Disconnects the groups of nodes from each other, replacing any earlier partition. Clients, and nodes that
   * are in no group, still reach every node.
   */
  partition(...groups: readonly (readonly number[])[]): Promise<void>
  /** Removes the network partition. */
  heal(): Promise<void>
  /** Fails client requests with a Kafka error code. Requests between nodes are not affected. */
  fail<A extends ApiName>(api: A, fault: FailFault<A>): Fault
  /** Delays client requests, which also delays later requests on the same connection. */
  delay<A extends ApiName>(api: A, fault: DelayFault<A>): Fault
  /**
   * Advances the cluster's time for retention, delays, timeouts and offset expiry. Group members that are still connected
   * stay in their groups. The first minute also counts for failure detection between brokers. Resolves when the work that became due has finished. Over real
   * sockets, the clients' clocks do not change, and their requests wait until then.
   */
  advance(duration: Duration, options?: AdvanceOptions): Promise<void>
  /** The cluster's time, in milliseconds since the Unix epoch. */
  readonly nowMs: number
  /** The events so far, one per line. */
  history(): string[]
  /** Stops the cluster. Idempotent, and also called by `await using`. */
  close(): Promise<void>
}

/** A cluster in virtual time. */
export interface SimulatedCluster extends TestCluster {
  /** Connects from its own host, in virtual time. Pass the result to `new Client()`. Network partitions do not affect it. */
  client(name?: string, options?: Omit<ClusterOptions, 'bootstrap'>): Cluster
  /**
   * Runs the simulation until `work` settles, and returns its result. Throws after two virtual minutes, or if
   * it can never settle.
   */
  settled<T>(work: Promise<T>): Promise<T>
  /** A hash of all events. It is the same for the same seed and calls. */
  readonly hash: string
}

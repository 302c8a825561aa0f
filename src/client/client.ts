/** The entry point for users: one object that holds the connections and creates everything else. */
import { Admin } from './admin/admin.ts'
import { type ClientOptions, clusterOptionsOf } from './client-options.ts'
import { Cluster } from './cluster.ts'
import { optionRemedies } from './network/remedies.ts'
import { createNodeClientWorld } from './node-world.ts'

export class Client implements AsyncDisposable {
  readonly admin: Admin
  readonly #cluster: Cluster
  readonly #ownsCluster: boolean
  #closing: Promise<void> | null = null

  /**
   * Connects on first use. To run in virtual time, pass the result of `client()` of a cluster from `startSimulation`
   * instead of options.
   */
  constructor(options: ClientOptions | Cluster) {
    this.#ownsCluster = !(options instanceof Cluster)
    this.#cluster =
      options instanceof Cluster
        ? options
        : new Cluster(createNodeClientWorld(), clusterOptionsOf(options), optionRemedies)
    this.admin = new Admin(this.#cluster)
  }

  close(): Promise<void> {
    this.#closing ??= this.#ownsCluster ? this.#cluster.close() : Promise.resolve()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

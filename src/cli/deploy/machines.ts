/** What the `deploy` commands do to the containers or hosts of the nodes. */
import type { DeployedNode } from './deployment.ts'

/** Each step is safe to repeat, and rejects with its command line if that fails. */
export interface Machines {
  /** Rejects if the commands would not reach the running cluster. */
  check(): Promise<void>
  /** Restarts nothing that runs. */
  startAll(timeoutMs: number): Promise<void>
  /** Prepares the start of a new node that resembles `template`. */
  define(node: DeployedNode, template: DeployedNode): void
  start(node: DeployedNode): Promise<void>
  stop(node: DeployedNode): Promise<void>
  /** Stops the node so that it stays stopped. Its data is kept. */
  disable(node: DeployedNode): Promise<void>
  /** Undoes `define`. */
  forget(node: DeployedNode): void
  /** Sets the voters for the node's next start. Its directory already has them. */
  saveVoters(node: DeployedNode, voters: string): Promise<void>
  /** Names the place of the node's data for a person. */
  describeData(node: DeployedNode): string
  /** The node must be stopped. */
  emptyData(node: DeployedNode): Promise<void>
  /** Runs a script beside the node, in which `sluice` logs in with the node's certificate. A local file is its input. */
  runAsNode(node: DeployedNode, script: string, inputFile: string): Promise<void>
  /** Restarts those of the services that run. */
  restartServices(): Promise<void>
}

/** Rejects if the command fails. */
export type RunCommand = (commandLine: string) => Promise<void>

export interface MachineTools {
  readonly run: RunCommand
  readonly quote: (word: string) => string
}

/** Keeps the directory itself, which may be a mount point, and what a file system needs. */
export function emptyingScript(directory: string, quote: MachineTools['quote']): string {
  const path = quote(`${directory}/`)
  return `[ ! -e ${path} ] || find ${path} -xdev -mindepth 1 ! -name lost+found -delete`
}

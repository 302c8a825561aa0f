/** What the `deploy` commands do to the containers or hosts of the nodes. */
import { Stopped } from '../unfinished-work.ts'
import type { DeployedNode } from './deployment.ts'

export const SSH_DEFAULT = 'ssh -o ConnectTimeout=10 {host} sudo'

/** Each step is safe to repeat, and rejects with its command line if that fails. */
export interface Machines {
  /** Rejects if the commands would not reach the running cluster. */
  check(): Promise<void>
  /** Starts the object store, if it is a service beside the nodes. */
  startStore(): Promise<void>
  /** Restarts nothing that runs. */
  startNodes(nodes: readonly DeployedNode[]): Promise<void>
  /** Starts everything else that belongs to the deployment. */
  startApplications(timeoutMs: number): Promise<void>
  stopApplications(): Promise<void>
  /** Deletes the local state of the services, which is ahead of a restored cluster. They must be stopped. */
  resetServices(): Promise<void>
  /** Prints the end of the nodes' logs. Resolves to false if a node is known to have exited. */
  showLogs(): Promise<boolean>
  /** Installs the node's files, without starting it. */
  prepare(node: DeployedNode): Promise<void>
  /**
   * Runs a script as the node's user, with its files and variables, whether the node runs or not. Its arguments are the
   * data directories. Resolves to its output. `action` names it in an error.
   */
  runBeside(node: DeployedNode, action: string, script: string): Promise<string>
  /** The nodes' endpoint of the object store, as the operator's machine reaches it. */
  locateStore(endpoint: string): Promise<string>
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
  /** Like `run`, with a text as the input. Resolves to the output. */
  readonly exchange: (commandLine: string, input: string) => Promise<string>
  readonly quote: (word: string) => string
}

/** Keeps the directory itself, which may be a mount point, and does not enter lost+found, which only root may read. */
export function emptyingScript(directory: string, quote: MachineTools['quote']): string {
  const path = quote(`${directory}/`)
  return `[ ! -e ${path} ] || find ${path} -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf --one-file-system {} +`
}

/** `shell` is a command line that runs `sh -es` beside the node. The script is its input, because it may hold the bucket's keys. */
export function runScript(
  { exchange, quote }: MachineTools,
  shell: string,
  directories: readonly string[],
  script: string,
  failure: string,
): Promise<string> {
  // This command reads the script's JSON, but a person reads its errors.
  const input = `set -- ${directories.map(quote).join(' ')}\nexport SLUICE_ERROR_FORMAT=text\n{\n${script}\n} </dev/null\n`
  // The command has printed the reason.
  return exchange(shell, input).catch((cause: unknown) => {
    throw cause instanceof Stopped ? cause : new Error(failure, { cause })
  })
}

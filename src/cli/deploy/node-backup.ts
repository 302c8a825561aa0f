/** Runs the commands that read the backup beside a node, which has the bucket's address, the keys and a route to it. */
import { describeError } from '../context.ts'
import type { DeployedNode } from './deployment.ts'
import type { Machines } from './machines.ts'
import type { Task } from './task.ts'

/** The fields of a point in the commands' JSON. */
export interface Point {
  readonly id: string
  readonly time: string
  readonly topicCount: number
  readonly sizeBytes: number
}

/** Stands for `--from` and `--key-file` in a script. */
export const BUCKET_FLAGS =
  // biome-ignore lint/suspicious/noTemplateCurlyInString: the shell expands it
  '--from "$SLUICE_OBJECT_STORE_URL" ${SLUICE_BACKUP_KEY_FILE:+--key-file "$SLUICE_BACKUP_KEY_FILE"}'

export class NodeBackup {
  readonly #task: Task
  readonly #machines: Machines

  constructor(task: Task, machines: Machines) {
    this.#task = task
    this.#machines = machines
  }

  /** Resolves to the script's output, which is empty if the node has no bucket. */
  run(node: DeployedNode, action: string, script: string): Promise<string> {
    // As in the broker, a variable of the node overrides its file.
    const variables = Object.entries(node.configs)
      .filter(([name]) => /^(object\.store\.[a-z\d.]+|backup\.key\.file)$/.test(name))
      .map(([name, value]) => {
        const variable = `SLUICE_${name.toUpperCase().replaceAll('.', '_')}`
        return `[ -n "$${variable}" ] || export ${variable}=${this.#task.quote(value)}`
      })
    const lines = [...variables, '[ -n "$SLUICE_OBJECT_STORE_URL" ] || exit 0', script]
    return this.#machines.runBeside(node, action, lines.join('\n'))
  }

  /** Null without a backup. */
  async fetchNewestPoint(node: DeployedNode): Promise<Point | null> {
    const output = await this.run(node, 'reading the backup', `sluice backup list ${BUCKET_FLAGS} -o json`)
    return (JSON.parse(output || '[]') as Point[]).at(-1) ?? null
  }

  /** Each node writes an object, which the next one reads and deletes. Throws at the first that cannot. */
  async probe(nodes: readonly DeployedNode[]): Promise<void> {
    const run = this.#task.context.world.random.bytes(4).toString('hex')
    const [first] = nodes
    let written: string | null = null
    for (const [index, node] of [...nodes, first as DeployedNode].entries()) {
      const own = index < nodes.length ? `${run}-${node.id}` : null
      const flags: string = `${written === null ? '' : ` --take ${written}`}${own === null ? '' : ` --write ${own}`}`
      if (flags === '') return
      const script = `sluice backup probe --from "$SLUICE_OBJECT_STORE_URL"${flags}`
      await this.run(node, 'using the backup', script).catch((error: unknown) => {
        throw new Error(`the cluster runs, but ${describeError(error)}`)
      })
      written = own
    }
  }
}

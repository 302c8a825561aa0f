/** `sluice deploy …`: the tasks that change a cluster together with the directory that `sluice init` wrote for it. */
import { Argument, type Command, InvalidArgumentError, Option } from 'commander'
import { type Cluster, isLoginRefused } from '../../client/internal.ts'
import { BROKER_ID_STEP } from '../../common/hosts.ts'
import { withRightFlags } from '../access/acl-selection.ts'
import { type OpenBucket, withBucketFlags, withPointFlags } from '../backup/bucket.ts'
import { type CliContext, describeError, withCluster } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { parsePositiveDuration, parseWholeNumber } from '../grammar/values.ts'
import { withLossFlags } from '../safeguards.ts'
import { SSH_DEFAULT } from './machines.ts'
import type { Task, TaskFlags, TaskHost } from './task.ts'

const TIMEOUT_MS = 600_000

function parseNodeId(text: string): number {
  const id = parseWholeNumber(text)
  // Higher ids belong to the further brokers of `sluice start --brokers`.
  if (id < 1 || id >= BROKER_ID_STEP)
    throw new InvalidArgumentError(`expected a node id from 1 to ${BROKER_ID_STEP - 1}.`)
  return id
}

function withNewNodeFlags(command: Command): Command {
  return command
    .option('--host <address>', 'the name or IP address of its machine; not on Compose')
    .option('--rack <name>', 'its broker.rack')
}

function withSshFlag(command: Command): Command {
  return command.option('--ssh <command>', 'runs a command as root on {host}; not on Compose', SSH_DEFAULT)
}

/** The modules load on use, because they bring the certificates and YAML. */
export function addDeployCommands(
  program: Command,
  context: CliContext,
  host: TaskHost & { readonly openBucket: OpenBucket },
): void {
  const parent = program
    .command('deploy')
    .description('start and maintain the cluster of a directory from sluice init')
  const define = (name: string, description: string): Command =>
    parent
      .command(name)
      .description(description)
      .option(
        '--dir <dir>',
        'the deployment (default: $SLUICE_DEPLOYMENT, this directory, or ./sluice-security)',
      )
      .addOption(
        new Option('--timeout <duration>', 'how long each wait may take')
          .argParser(parsePositiveDuration)
          .default(TIMEOUT_MS, '10m'),
      )
      .addOption(outputOption())
  const open = async (flags: TaskFlags): Promise<Task> =>
    new (await import('./task.ts')).Task(context, host, flags)
  const asAdmin = async (
    flags: TaskFlags,
    work: (task: Task, cluster: Cluster) => Promise<void>,
  ): Promise<void> => {
    const task = await open(flags)
    const { adminFile, login } = task.deployment
    const lockedOut = (reason: string): Error =>
      new Error(
        `${reason}. To get a new login, run:\n  ${task.command('change-password', 'admin', '--execute')}`,
      )
    if (!task.deployment.has(adminFile)) throw lockedOut(`${adminFile} does not exist`)
    await withCluster(context, login, (cluster) =>
      work(task, cluster).catch((error: unknown) => {
        throw isLoginRefused(error) ? lockedOut(describeError(error)) : error
      }),
    )
  }
  const nodeChanges = (): Promise<typeof import('./node-changes.ts')> => import('./node-changes.ts')

  withSshFlag(define('start', 'start the nodes that are not running, and wait until the cluster is healthy'))
    .option('--new-cluster', 'start an empty cluster although the backup has the data of an earlier one')
    .action((flags) =>
      asAdmin(flags, async (task, cluster) => (await import('./start.ts')).start(task, cluster, flags)),
    )
  withLossFlags(
    withPointFlags(withSshFlag(define('restore', 'replace the data of all nodes with a restore point'))),
  )
    .option(
      '-c, --config <key=value>',
      'replace a config of all topics, or of some with pattern:key=value; repeatable',
      collectText,
    )
    .option('--accept-loss', 'go on past missing and corrupt objects')
    .option('--restart', 'discard an interrupted restore instead of resuming it')
    .option('--discard-data', "delete the nodes' data without a last restore point")
    .action((flags) =>
      asAdmin(flags, async (task, cluster) => (await import('./restore.ts')).restore(task, cluster, flags)),
    )
  withLossFlags(
    withSshFlag(define('recover', 'continue with the data that is left after most voters have lost theirs')),
  )
    .option('--node <id>', 'the voter to continue from (default: the one with the newest data)', parseNodeId)
    .option('--accept-loss', 'go on although some partitions lack records')
    .action((flags) =>
      asAdmin(flags, async (task, cluster) => (await import('./recover.ts')).recover(task, cluster, flags)),
    )
  withRightFlags(define('add-login', "create an application's user and ACLs, and print its kafkajs options"))
    .argument('<name>', 'the user')
    .option('--prefix', 'the names are prefixes')
    .addOption(
      new Option('--like <name>', "copy this user's ACLs, to change a password without a gap").conflicts([
        ...['topic', 'group', 'transactionalId', 'delegationToken', 'userPrincipal', 'cluster'],
        ...['operation', 'producer', 'consumer', 'prefix'],
      ]),
    )
    .action((name: string, flags) =>
      asAdmin(flags, async (task, cluster) =>
        (await import('./logins.ts')).addLogin(task, cluster, name, flags),
      ),
    )
  withBucketFlags(
    withPointFlags(
      define('rehearse', 'restore a new point into a scratch directory, and compare it with the cluster'),
    ),
    new Option(
      '--from <url>',
      "the bucket, as this machine reaches it (default: the nodes' object.store.url)",
    ),
  )
    .option('--scratch <dir>', 'where to create the scratch directory (default: in the deployment)')
    .option('--keep', 'keep the restored data')
    .action((flags) =>
      asAdmin(flags, async (task, cluster) =>
        (await import('./rehearse.ts')).rehearse(task, cluster, host.openBucket, flags),
      ),
    )

  withSshFlag(withNewNodeFlags(define('add-broker', 'write the files of a further broker, and start it')))
    .argument('<id>', 'a new node id', parseNodeId)
    .action((id: number, flags) =>
      asAdmin(flags, async (task, cluster) => (await nodeChanges()).addBroker(task, cluster, id, flags)),
    )
  withLossFlags(withSshFlag(define('remove-broker', "move a broker's replicas to the others, and remove it")))
    .argument('<id>', 'a broker that is no voter', parseNodeId)
    .action((id: number, flags) =>
      asAdmin(flags, async (task, cluster) => (await nodeChanges()).removeBroker(task, cluster, id, flags)),
    )
  withLossFlags(
    withSshFlag(
      withNewNodeFlags(
        define('replace-node', "move a node's replicas and vote to a new node, and remove it"),
      ),
    ),
  )
    .argument('<id>', 'the old node, running or lost', parseNodeId)
    .requiredOption('--with <id>', 'the id of the new node', parseNodeId)
    .action((id: number, flags) =>
      asAdmin(flags, async (task, cluster) => (await nodeChanges()).replaceNode(task, cluster, id, flags)),
    )
  withLossFlags(
    withSshFlag(define('replace-disk', "empty one node's data, and let it copy everything from the others")),
  )
    .argument('<id>', 'the node', parseNodeId)
    .option('--accept-loss', 'go on although no other node has some of its partitions')
    .action((id: number, flags) =>
      asAdmin(flags, async (task, cluster) =>
        (await import('./replace-disk.ts')).replaceDisk(task, cluster, id, flags),
      ),
    )
  withLossFlags(
    withSshFlag(
      define(
        'change-password',
        'set a new password in the cluster and its file, also if the old one is lost',
      ),
    ),
  )
    .addArgument(new Argument('<owner>', 'whose password').choices(['admin', 'services']))
    .action(async (owner: 'admin' | 'services', flags) =>
      (await import('./passwords.ts')).changePassword(await open(flags), owner, flags),
    )
}

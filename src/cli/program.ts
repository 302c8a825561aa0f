/**
 * Assembles the `sluice` commands.
 *
 * Results go to standard output, and progress and errors to standard error. A failed command has a non-zero
 * exit code.
 */

import { Command, CommanderError } from 'commander'
import { SOFTWARE_VERSION } from '../protocol/software-version.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { registerAclCommands } from './access/acl.ts'
import { addProfileCommands } from './access/profile-list.ts'
import { addQuotaCommands } from './access/quota.ts'
import { addTokenCommands } from './access/token.ts'
import { addUserCommands } from './access/user.ts'
import { addApplyCommands } from './apply/commands.ts'
import { addBackupCommands } from './backup/backup.ts'
import type { OpenBucket } from './backup/bucket.ts'
import { addBucketCommands } from './backup/bucket-commands.ts'
import { addRestoreCommand } from './backup/restore.ts'
import { addClusterCommands } from './cluster/cluster.ts'
import { addConfigCommands } from './cluster/config.ts'
import { addHealthCommand } from './cluster/health.ts'
import { addNodeCommands } from './cluster/node.ts'
import { addRecoverCommand, type Recover } from './cluster/recover.ts'
import { addCompletionCommand } from './completion.ts'
import { addConnectorCommands } from './connector/connector.ts'
import { type CliContext, fail, withConnectionFlags } from './context.ts'
import { addDemoCommand } from './demo/demo.ts'
import { addExplainCommands } from './explain/explain.ts'
import { addGroupCommands } from './groups/group.ts'
import { addTransactionCommands } from './groups/transaction.ts'
import { addLogCommands } from './inspect/log-dump.ts'
import { addWireCommands } from './inspect/wire.ts'
import { addMirrorCommands, type MirrorHost } from './mirror/mirror.ts'
import { escapeControls } from './output.ts'
import { addPerfCommands } from './perf/perf.ts'
import { addConsumeCommand } from './records/consume.ts'
import { addProduceCommand } from './records/produce.ts'
import { addSchemaCommands } from './schema/schema.ts'
import { addSecurityCommands, type SecurityHost } from './security/security.ts'
import { addServiceCommands, type StartService } from './services/services.ts'
import { addSqlCommands, type SqlHost } from './sql/sql.ts'
import { addStartCommand, type StartOptions } from './start.ts'
import { addStreamsCommands } from './streams/streams.ts'
import { addPartitionCommands } from './topics/partition.ts'
import { addTopicCommands } from './topics/topic.ts'
import { addUsageCommand } from './usage/usage.ts'

export type StartBroker = (options: StartOptions) => Promise<void>

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}

/** Makes a usage error name the command that it occurred in, and return instead of ending the process. */
function reportUsageErrors(command: Command, terminal: Terminal): void {
  const path = pathOf(command)
  command
    .exitOverride()
    .showHelpAfterError(`Usage: ${path} ${command.usage()}\nRun "${path} --help" for details.`)
    .configureOutput({
      writeOut: (text) => void terminal.write(text),
      writeErr: (text) => terminal.writeError(text.replace(/[^\n]+/g, escapeControls)),
    })
  for (const child of command.commands) reportUsageErrors(child, terminal)
}

/** Hands the connection flags that precede a command to that command. Its own flags take precedence. */
function forwardConnectionFlags(program: Command, command: Command): void {
  for (const [name, value] of Object.entries(program.opts())) {
    if (!command.options.some((option) => option.attributeName() === name)) {
      const flag = program.options.find((option) => option.attributeName() === name)?.long
      command.error(`error: ${pathOf(command)} does not take ${flag}`)
    }
    if (command.getOptionValueSource(name) !== 'cli') command.setOptionValueWithSource(name, value, 'cli')
  }
}

/** What the commands need from the process, and from the modules that the CLI may not import. */
export interface ProgramHost extends CliContext {
  readonly startBroker: StartBroker
  readonly startService: StartService
  readonly recover: Recover
  readonly openBucket: OpenBucket
  readonly security: SecurityHost
  readonly mirror: MirrorHost
  readonly sql: SqlHost
}

export async function runProgram(host: ProgramHost): Promise<void> {
  const { terminal, world } = host
  const context: CliContext = { terminal, world }
  const program = new Command('sluice')
    .description('a Kafka-compatible broker')
    .version(`sluice ${SOFTWARE_VERSION}`, '-V, --version', 'print the version')
    // Options after a command's name belong to that command, even if the program has one of the same name.
    .enablePositionalOptions()
    .hook('preAction', forwardConnectionFlags)
  withConnectionFlags(program, context)

  addStartCommand(program, host.startBroker)
  addDemoCommand(program, context)
  addServiceCommands(program, context, host.startService)
  addSqlCommands(program, context, host.sql)
  addTopicCommands(program, context)
  addProduceCommand(program, context)
  addConsumeCommand(program, context)
  addSchemaCommands(program, context)
  addConnectorCommands(program, context)
  addMirrorCommands(program, context, host.mirror)
  addGroupCommands(program, context)
  addStreamsCommands(program, context)
  addTransactionCommands(program, context)
  addConfigCommands(program, context)
  addUserCommands(program, context)
  addTokenCommands(program, context)
  addQuotaCommands(program, context)
  registerAclCommands(program, context)
  addApplyCommands(program, context)
  addClusterCommands(program, context)
  addHealthCommand(program, context, 'status')
  addPartitionCommands(program, context)
  addExplainCommands(program, context)
  addNodeCommands(program, context)
  addUsageCommand(program, context)
  addBackupCommands(program, context, host.openBucket)
  addBucketCommands(program, context)
  addRestoreCommand(program, context, host.openBucket)
  addRecoverCommand(program, context, host.recover)
  addSecurityCommands(program, context, host.security)
  addLogCommands(program, context)
  addWireCommands(program, context)
  addPerfCommands(program, context)
  addProfileCommands(program, context)
  addCompletionCommand(program, context)
  program
    .command('version')
    .description('print the version')
    .action(() => terminal.write(`sluice ${SOFTWARE_VERSION}\n`))
  reportUsageErrors(program, terminal)

  try {
    await program.parseAsync([...terminal.arguments], { from: 'user' })
  } catch (error) {
    if (error instanceof CommanderError) terminal.setExitCode(error.exitCode)
    else fail(terminal, error)
  }
}

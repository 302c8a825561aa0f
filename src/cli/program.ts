/**
 * Assembles the `sluice` commands.
 *
 * Results go to standard output, and progress and errors to standard error. A failed command has a non-zero
 * exit code.
 */

import { Command, CommanderError } from 'commander'
import { SOFTWARE_VERSION } from '../protocol/software-version.ts'
import type { Shell } from '../runtime/shell.ts'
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
import { type CliContext, fail } from './context.ts'
import { addDemoCommand } from './demo/demo.ts'
import { addDeployCommands } from './deploy/commands.ts'
import { addInitCommand } from './deploy/init.ts'
import { addDoctorCommand, type CheckConfig } from './doctor/doctor.ts'
import { addExplainCommands } from './explain/explain.ts'
import { outputOption, withConnectionFlags } from './grammar/flags.ts'
import { applyGrammar } from './grammar/grammar.ts'
import { addGroupCommands } from './groups/group.ts'
import { addTransactionCommands } from './groups/transaction.ts'
import { addLogCommands } from './inspect/log-dump.ts'
import { addWireCommands } from './inspect/wire.ts'
import { addMirrorCommands, type MirrorHost } from './mirror/mirror.ts'
import { type OutputFormat, printResult } from './output.ts'
import { addPerfCommands } from './perf/perf.ts'
import { addConsumeCommand } from './records/consume.ts'
import { addDeadLetterCommands } from './records/dead-letters.ts'
import { addProduceCommand } from './records/produce.ts'
import { addSchemaCommands } from './schema/schema.ts'
import { addSecurityCommands, type SecurityHost } from './security/security.ts'
import { addServiceCommand, type ServiceName, type StartService } from './services/services.ts'
import { addSqlCommands, type SqlHost } from './sql/sql.ts'
import { addStartCommand, type StartOptions } from './start.ts'
import { addStreamsCommands } from './streams/streams.ts'
import { addPartitionCommands } from './topics/partition.ts'
import { addTopicCommands } from './topics/topic.ts'
import { addUsageCommand } from './usage/usage.ts'

export type StartBroker = (options: StartOptions) => Promise<void>

/** What the commands need from the process, and from the modules that the CLI may not import. */
export interface ProgramHost extends CliContext {
  readonly startBroker: StartBroker
  readonly startService: StartService
  readonly checkConfig: CheckConfig
  readonly recover: Recover
  readonly openBucket: OpenBucket
  readonly security: SecurityHost
  readonly shell: Shell
  readonly mirror: MirrorHost
  readonly sql: SqlHost
}

export function buildProgram(host: ProgramHost): Command {
  const { terminal, world } = host
  const context: CliContext = { terminal, world }
  const program = new Command('sluice')
    .description('a Kafka-compatible broker')
    .version(`sluice ${SOFTWARE_VERSION}`, '-V, --version', 'print the version')
    // Options after a command's name belong to that command, even if the program has one of the same name.
    .enablePositionalOptions()
  withConnectionFlags(program, context)

  program.commandsGroup('Run:')
  addStartCommand(program, host.startBroker)
  addDemoCommand(program, context)
  addInitCommand(program, context, host.security)
  addDeployCommands(program, context, host)

  program.commandsGroup('Topics and records:')
  addTopicCommands(program, context)
  addProduceCommand(program, context)
  addConsumeCommand(program, context)
  addGroupCommands(program, context)
  addDeadLetterCommands(program, context)
  addTransactionCommands(program, context)
  addApplyCommands(program, context)

  program.commandsGroup('Cluster:')
  addHealthCommand(program, context, 'status')
  addDoctorCommand(program, context, host.checkConfig)
  addExplainCommands(program, context)
  addClusterCommands(program, context, host.shell)
  addNodeCommands(program, context)
  addPartitionCommands(program, context)
  addConfigCommands(program, context)
  addUsageCommand(program, context)

  program.commandsGroup('Security:')
  addSecurityCommands(program, context, host.security)
  addUserCommands(program, context)
  registerAclCommands(program, context)
  addTokenCommands(program, context)
  addQuotaCommands(program, context)

  program.commandsGroup('Backup and recovery:')
  addBackupCommands(program, context, host.openBucket)
  addBucketCommands(program, context)
  addRestoreCommand(program, context, host.openBucket, host.security)
  addRecoverCommand(program, context, host.recover)

  addServices(program.commandsGroup('Services:'), context, host)
  addTools(program.commandsGroup('Tools:'), context)
  applyGrammar(program, terminal)
  return program
}

/** Each service stands beside the commands that manage it. */
function addServices(program: Command, context: CliContext, host: ProgramHost): void {
  const addService = (name: ServiceName): Command =>
    addServiceCommand(program, context, name, host.startService)
  addService('console')
  addService('registry')
  addSchemaCommands(program, context)
  addService('connect')
  addConnectorCommands(program, context)
  addMirrorCommands(program, context, host.mirror)
  addService('rest')
  addSqlCommands(addService('sql'), context, host.sql)
  addStreamsCommands(program, context)
}

function addTools(program: Command, context: CliContext): void {
  addPerfCommands(program, context)
  addLogCommands(program, context)
  addWireCommands(program, context)
  addProfileCommands(program, context)
  addCompletionCommand(program, context)
  program
    .command('version')
    .description('print the version')
    .addOption(outputOption())
    .action(({ output }: { readonly output: OutputFormat }) =>
      printResult(context.terminal, output, `sluice ${SOFTWARE_VERSION}`, { version: SOFTWARE_VERSION }),
    )
  program.helpCommand(true)
}

export async function runProgram(host: ProgramHost): Promise<void> {
  const { terminal } = host
  try {
    await buildProgram(host).parseAsync([...terminal.arguments], { from: 'user' })
  } catch (error) {
    if (error instanceof CommanderError) terminal.setExitCode(error.exitCode)
    else fail(terminal, error)
  }
}

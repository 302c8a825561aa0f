/** `sluice apply` and `sluice export`: the contents of a cluster as files. Their code loads on first use. */

import { Argument, type Command, Option } from 'commander'
import { withConnectFlags } from '../connector/connect-client.ts'
import { type CliContext, withCluster } from '../context.ts'
import { withClusterFlags, withConnectionFlags, withPlanFlags } from '../grammar/flags.ts'
import { collectText } from '../grammar/repetition.ts'
import { withRegistryFlags } from '../schema/registry-flags.ts'
import { type ApplyFlags, type ExportFlags, SECTION_NAMES, type SectionName } from './section.ts'

export function addApplyCommands(program: Command, context: CliContext): void {
  const apply = program
    .command('apply')
    .description(
      'make topics, users, ACLs, quotas, schemas and connectors match files, after you confirm the plan',
    )
    .requiredOption(
      '-f, --file <path>',
      'a YAML or JSON file, or a directory, repeatable; - is standard input',
      collectText,
    )
  withPlanFlags(
    withConnectFlags(withRegistryFlags(withClusterFlags(apply, context))),
    'execute the plan instead of only printing it',
  )
    .option('--prune', "delete what the files' sections do not list")
    .option(
      '--only <pattern>',
      "change only the names that match a pattern such as 'shop.*', repeatable",
      collectText,
    )
    .option(
      '--delete-user <name>',
      'let --prune delete this user without a question, repeatable',
      collectText,
    )
    .option('--delete-topic <name>', 'confirm that --prune may delete this topic, repeatable', collectText)
    .option(
      '--delete-subject <name>',
      'confirm that --prune may delete this subject, repeatable',
      collectText,
    )
    .option(
      '--delete-connector <name>',
      'confirm that --prune may delete this connector, repeatable',
      collectText,
    )
    .option(
      '--secrets-dir <directory>',
      "has the password of each of Strimzi's KafkaUsers, as SECRET/KEY",
      '/run/secrets',
    )
    .option('--reset-passwords', 'also set the passwords of the users that exist')
    .action((flags: ApplyFlags) =>
      withCluster(context, flags, async (cluster, login) => {
        const { applyFiles } = await import('./apply.ts')
        await applyFiles(context, cluster, login, flags)
      }),
    )

  const exportCommand = program
    .command('export')
    .description("print the cluster's topics, users, ACLs and quotas as a file for apply, without passwords")
    .addArgument(
      new Argument('[section...]', 'only these sections; schemas and connectors must be named').choices(
        SECTION_NAMES,
      ),
    )
  withConnectFlags(withRegistryFlags(withConnectionFlags(exportCommand, context)))
    .addOption(new Option('-o, --output <format>', 'output format').choices(['yaml', 'json']).default('yaml'))
    .action((names: SectionName[], flags: ExportFlags) =>
      withCluster(context, flags, async (cluster) => {
        const { exportCluster } = await import('./export.ts')
        await exportCluster({ ...context, flags }, cluster, names)
      }),
    )
}

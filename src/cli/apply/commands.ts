/** `sluice apply` and `sluice export`: topics, users, ACLs and quotas as a file. Their code loads on first use. */
import { Argument, type Command, Option } from 'commander'
import {
  type CliContext,
  collectText,
  withCluster,
  withClusterFlags,
  withConnectionFlags,
  withPlanFlags,
} from '../context.ts'
import { type ApplyFlags, type ExportFlags, SECTION_NAMES, type SectionName } from './section.ts'

export function addApplyCommands(program: Command, context: CliContext): void {
  const apply = program
    .command('apply')
    .description('make topics, users, ACLs and quotas match a file; only prints the plan without --execute')
    .requiredOption('-f, --file <path>', 'YAML or JSON; - is standard input')
  withPlanFlags(withClusterFlags(apply, context), 'execute the plan instead of only printing it')
    .option('--prune', "delete what the file's sections do not list")
    .option('--delete-topic <name>', 'confirm that --prune may delete this topic, repeatable', collectText)
    .option('--reset-passwords', 'also set the passwords of the users that exist')
    .action((flags: ApplyFlags) =>
      withCluster(context, flags, async (cluster, login) => {
        const { applyFile } = await import('./apply.ts')
        await applyFile(context, cluster, login, flags)
      }),
    )

  const exportCommand = program
    .command('export')
    .description("print the cluster's topics, users, ACLs and quotas as a file for apply, without passwords")
    .addArgument(new Argument('[section...]', 'only these sections').choices(SECTION_NAMES))
  withConnectionFlags(exportCommand, context)
    .addOption(new Option('-o, --output <format>', 'output format').choices(['yaml', 'json']).default('yaml'))
    .action((names: SectionName[], flags: ExportFlags) =>
      withCluster(context, flags, async (cluster) => {
        const { exportCluster } = await import('./export.ts')
        await exportCluster(context.terminal, cluster, names, flags)
      }),
    )
}

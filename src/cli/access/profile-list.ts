/** `sluice profile list`: which cluster each profile names. */
import type { Command } from 'commander'
import type { CliContext } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { type OutputFormat, printRows } from '../output.ts'
import { profilesDirectory, propertiesFileOf, propertiesOf } from '../profile.ts'

const EXTENSION = '.properties'

async function list({ terminal, world }: CliContext, output: OutputFormat): Promise<void> {
  const directory = profilesDirectory(terminal.environment)
  const activePath = propertiesFileOf({}, terminal.environment)?.paths[0]
  const files = (terminal.listDirectory?.(directory) ?? []).filter((name) => name.endsWith(EXTENSION))

  const rows = files.sort().map((file) => {
    const path = `${directory}/${file}`
    const properties = propertiesOf(world.readFile?.(path) ?? Buffer.alloc(0))
    return {
      profile: file.slice(0, -EXTENSION.length),
      bootstrap: properties.get('bootstrap.servers') || null,
      protocol: properties.get('security.protocol') ?? 'PLAINTEXT',
      active: path === activePath,
    }
  })
  await printRows(terminal, output, rows, ['profile', 'bootstrap', 'protocol', 'active'])
}

export function addProfileCommands(program: Command, context: CliContext): void {
  program
    .command('profile')
    .description('show the saved client properties')
    .command('list')
    .alias('ls')
    .description('list the profiles and their clusters')
    .addOption(outputOption())
    .action((flags: { readonly output: OutputFormat }) => list(context, flags.output))
}

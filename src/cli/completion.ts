/**
 * `sluice completion SHELL`: prints a completion script.
 *
 * The scripts hold no list of commands. On each Tab they call `sluice __complete`, which walks the command tree, so they
 * stay correct when commands are added and after an upgrade.
 */
import { Argument, type Command, type Option } from 'commander'
import { orUnknown } from '../admin-tools/impact/record-counter.ts'
import { Admin, Cluster } from '../client/internal.ts'
import { type CliContext, readConnection } from './context.ts'
import { escapeControls } from './output.ts'
import type { ConnectionFlags } from './profile.ts'

/** The only output of `__complete` when the shell should complete a path itself. */
const FILES = ':files'

const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `_sluice() {
  local word=\${COMP_WORDS[COMP_CWORD]} candidate rest program='"$1"'
  COMPREPLY=()
  # Bash expands an alias only where it parses a command.
  [[ \${BASH_ALIASES[$1]-} ]] && program=$1
  # Bash splits --flag=value into three words.
  [[ $word == = ]] && word=
  while IFS=$'\\t' read -r candidate rest; do
    if [[ $candidate == ${FILES} ]]; then compopt -o default; else COMPREPLY+=("$(printf %q "$candidate")"); fi
  done < <(eval "$program"' __complete -- "\${COMP_WORDS[@]:1:COMP_CWORD-1}" "$word"' 2>/dev/null </dev/null)
}
complete -F _sluice sluice
`,
  zsh: `#compdef sluice
_sluice() {
  local -a candidates
  candidates=(\${(f)"$("\${(Q)words[1]}" __complete -- "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null </dev/null)"})
  compset -P '--[^=]#='
  if [[ $candidates[1] == ${FILES} ]]; then _files; return; fi
  candidates=("\${(@)candidates//:/\\\\:}")
  candidates=("\${(@)candidates/$'\\t'/:}")
  _describe sluice candidates
}
if [[ $funcstack[1] == _sluice ]]; then _sluice; else compdef _sluice sluice; fi
# Zsh expands an alias before it looks for the completion. One with several words starts with another program, such as node.
if (( \${#\${(Az)aliases[sluice]}} == 1 )) && [[ $aliases[sluice] == */* ]]; then compdef _sluice "\${(Q)aliases[sluice]}"; fi
`,
  fish: `function __sluice_complete
  set -l words (commandline -opc)
  set -l word (commandline -ct)
  set -l flag (string match -r -- '^--[^=]+=' "$word")
  set -l candidates ($words[1] __complete -- $words[2..] "$word" 2>/dev/null)
  if test "$candidates[1]" = ${FILES}
    set candidates (__fish_complete_path (string replace -r -- '^--[^=]+=' '' "$word"))
  end
  string join \\n -- "$flag"$candidates
end
complete -c sluice -f -a '(__sluice_complete)'
`,
}

type NameKind = 'topic' | 'group'

interface Position {
  readonly command: Command
  /** The option whose value comes next. */
  readonly option: Option | undefined
  readonly argumentCount: number
  readonly connection: ConnectionFlags
}

function positionAfter(program: Command, words: readonly string[]): Position {
  let command = program
  let option: Option | undefined
  let argumentCount = 0
  const values = new Map<string, string[]>()
  for (const word of words) {
    const child = command.commands.find((one) => one.name() === word || one.aliases().includes(word))
    if (option !== undefined) {
      values.set(option.attributeName(), [...(values.get(option.attributeName()) ?? []), word])
      option = undefined
    } else if (word.startsWith('-'))
      option = command.options.find(
        ({ short, long, required }) => required && (word === short || word === long),
      )
    else if (child !== undefined) command = child
    else if (command.commands.length === 0) argumentCount++
  }
  const connection = {
    bootstrap: values.get('bootstrap')?.at(-1),
    profile: values.get('profile')?.at(-1),
    commandConfig: values.get('commandConfig'),
  }
  return { command, option, argumentCount, connection }
}

/** Bash splits `--flag=value` at the `=`, and `host:port` at the colon. Other shells split neither. */
function normalized(words: readonly string[]): string[] {
  const result: string[] = []
  for (const [index, word] of words.entries())
    if (result.length > 0 && (word === ':' || words[index - 1] === ':')) result.push(result.pop() + word)
    else if (word !== '=') result.push(...(/^(--[^=]+)=(.*)$/s.exec(word)?.slice(1) ?? [word]))
  return result
}

/** What the cluster can offer for a placeholder such as `name`, or for the flags of an option. */
function nameKindOf(command: Command, placeholder: string): NameKind | null {
  const isTopicName =
    placeholder === 'name' && command.parent?.name() === 'topic' && command.name() !== 'create'
  if (isTopicName || /^topics?$|--topics? |<topic/.test(placeholder)) return 'topic'
  return /^group$|--group /.test(placeholder) ? 'group' : null
}

/** A shell has no place for an error, so a cluster that fails or is slow has no names. */
async function fetchNames(context: CliContext, flags: ConnectionFlags, kind: NameKind): Promise<string[]> {
  let cluster: Cluster | undefined
  try {
    const options = await readConnection(context, flags)
    cluster = new Cluster(context.world, { ...options, clientId: 'sluice-cli', retryMs: 0, onTunnel() {} })
    const admin = new Admin(cluster)
    const listing =
      kind === 'topic'
        ? admin.listTopics()
        : admin.listGroups().then((groups) => groups.map(({ groupId }) => groupId))
    // A control character in a group's id would act on the terminal.
    return ((await orUnknown(cluster, listing)) ?? []).filter((name) => name === escapeControls(name)).sort()
  } catch {
    return []
  } finally {
    await cluster?.close()
  }
}

/** The lines for the last of `words`: a candidate each, with a tab and its description if it has one. */
async function complete(context: CliContext, program: Command, words: readonly string[]): Promise<string[]> {
  const last = words.at(-1) ?? ''
  const [, flag, word = last] = /^(--[^=]+)=(.*)$/.exec(last) ?? []
  const before = [...words.slice(0, -1), ...(flag === undefined ? [] : [flag])]
  const { command, option, argumentCount, connection } = positionAfter(program, normalized(before))
  const help = command.createHelp()
  const matching = (lines: readonly string[]): string[] => lines.filter((line) => line.startsWith(word))
  const valuesOf = (choices: readonly string[] | undefined, placeholder: string): string[] =>
    choices === undefined && /file|path|dir/.test(placeholder) ? [FILES] : matching(choices ?? [])
  const namesOf = async (placeholder: string): Promise<string[] | null> => {
    const kind = nameKindOf(command, placeholder)
    return kind && matching(await fetchNames(context, connection, kind))
  }
  if (option !== undefined)
    return (
      (await namesOf(option.flags)) ??
      valuesOf(option.argChoices, option.flags.slice(option.flags.indexOf('<')))
    )
  if (word.startsWith('-'))
    return matching(help.visibleOptions(command).map((one) => `${one.long ?? one.short}\t${one.description}`))
  if (command.commands.length > 0)
    return matching(help.visibleCommands(command).map((one) => `${one.name()}\t${one.description()}`))
  const declared = command.registeredArguments
  const argument = declared[argumentCount] ?? declared.find(({ variadic }) => variadic)
  return argument === undefined
    ? []
    : ((await namesOf(argument.name())) ?? valuesOf(argument.argChoices, argument.name()))
}

export function addCompletionCommand(program: Command, context: CliContext): void {
  const { terminal } = context
  program
    .command('completion')
    .description('print a shell completion script')
    .addArgument(new Argument('<shell>', 'the shell').choices(Object.keys(SCRIPTS)))
    .addHelpText(
      'after',
      `
Add to the shell's startup file:
  bash  source <(sluice completion bash)
  zsh   source <(sluice completion zsh)    # after compinit
  fish  sluice completion fish | source`,
    )
    .action((shell: string) => terminal.write(SCRIPTS[shell] ?? ''))
  program
    .command('__complete [words...]', { hidden: true })
    .action(async (words: string[]) =>
      terminal.write(
        (await complete(context, program, words)).map((line) => `${line.split('\n', 1)[0]}\n`).join(''),
      ),
    )
}

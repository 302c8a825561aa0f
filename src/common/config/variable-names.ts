/** Names of environment variables, as Kafka's and Confluent's container images map them to configs. */

/** `_` stands for a dot, `__` for an underscore and `___` for a dash. `suffix` is the variable's name without its prefix. */
export function configNameOf(suffix: string): string {
  return suffix.toLowerCase().replace(/_{1,3}/g, (underscores) => '._-'.charAt(underscores.length - 1))
}

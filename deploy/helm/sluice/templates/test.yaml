{{- define "sluice.testScript" -}}
topic=helm-test-$RANDOM$RANDOM
sluice topic create "$topic"
trap 'sluice topic delete "$topic" --execute' EXIT
echo hello | sluice produce "$topic"
test "$(sluice consume "$topic" --max 1)" = hello
{{- end }}

{{- include "sluice.job" (dict "root" . "name" "test" "hook" "test" "script" (include "sluice.testScript" .)) }}

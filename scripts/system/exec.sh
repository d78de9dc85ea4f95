# Makes the next `node` command of an npm script replace its shell. npm passes signals only to that shell, and waits only for it.
#
# A script cannot simply use `exec`, which cmd.exe lacks. It runs `set _=; . scripts/system/exec.sh && node …` instead.
# A POSIX shell then loads this file, and cmd.exe only assigns the text before `&&` to an unused variable.

# The semicolon would otherwise hide the failure of an earlier command.
code=$?
[ "$code" -eq 0 ] || exit "$code"

node() { exec node "$@"; }

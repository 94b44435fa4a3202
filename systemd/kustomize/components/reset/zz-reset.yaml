# Last by its name, so that it wins: an agent in enforce would write again what was just restored.
mode: dry-run

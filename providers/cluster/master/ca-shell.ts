/** Shell functions that inspect a CA. The master probe and the CA transfer both use them. */

/** The total size limit for etcd's `ca` and `generated_certs` folders, which normally hold a few dozen files. */
export const maxCaBytes = 64 * 1024 * 1024;
const maxCaFiles = 5000;

/**
 * `sum FILE` prints a file's SHA-256. `tree FOLDER` prints one digest of its `ca` and `generated_certs`: the SHA-256 of
 * the lines `<sha256>  <path>` for all regular files, in byte order. It prints `links` instead if there is anything but
 * files and folders, and `large` above the limits. sha256sum escapes names that contain a newline or a backslash, so if
 * such a name exists, each file is hashed through stdin.
 */
export const digestShell = String.raw`sum() { h=$(sha256sum <"$1") && printf %s "${"$"}{h%% *}"; }
tree() { ( cd "$1" || exit 1; set --
  for d in ca generated_certs; do if [ -L "$d" ]; then echo links; exit; fi; if [ -d "$d" ]; then set -- "$@" "$d"; fi; done
  [ $# -gt 0 ] || exit 1
  if [ -n "$(find "$@" ! -type f ! -type d -print | head -c 1)" ]; then echo links; exit; fi
  if [ "$(find "$@" -type f -printf x | head -c ${maxCaFiles + 1} | wc -c)" -gt ${maxCaFiles} ] || [ "$(du -skc -- "$@" | tail -n 1 | cut -f 1)" -gt ${maxCaBytes / 1024} ]; then echo large; exit; fi
  if [ -z "$(find "$@" -name '*[\\
]*' -print | head -c 1)" ]; then find "$@" -type f -print0 | sort -z | xargs -0 -r sha256sum | sha256sum | cut -c 1-64; exit; fi
  find "$@" -type f -print0 | sort -z | xargs -0 -r sh -c 'for f; do h=$(sha256sum <"$f") || exit 255; printf "%s  %s\n" "${"$"}{h%% *}" "$f"; done' sh | sha256sum | cut -c 1-64 ) }`;

/**
 * `authority` prints one line for each CA: the path and content of its serial file, the hashes of ca.crt and of its
 * first certificate, whether the key exists, and the digest of the files to transfer. Missing values are `-`.
 * `trust` prints the hashes of the CA files that the cluster trusts, and of each certificate in them.
 */
export const caFactsShell = String.raw`${digestShell}
pem() { h=$(awk -v n="$2" '/-----BEGIN CERTIFICATE-----/ { k++ } k == n { sub(/\r$/, ""); print } k == n && /-----END CERTIFICATE-----/ { exit }' "$1" | sha256sum); p=${"$"}{h%% *}; }
is_file() { exists "$1" && [ -f "$1" ]; }
place() { s=$(head -c 200 "$1" | tr -d '[:space:]\000'); c=- p=- k=-
  if is_file "$2/ca.crt"; then c=$(sum "$2/ca.crt"); pem "$2/ca.crt" 1; fi
  if exists "$2/ca.key" && [ -s "$2/ca.key" ]; then k=key; fi
  printf '%s %s %s %s %s %s\n' "$1" "${"$"}{s:--}" "${"$"}{c:--}" "$p" "$k" "$3"; }
authority() { m=/etc/origin/master
  if is_file $m/ca.serial.txt; then place $m/ca.serial.txt $m "$(sum $m/ca.serial.txt)"; fi
  for e in /etc/etcd $m/etc/etcd; do if is_file $e/ca/serial; then place $e/ca/serial $e/ca "$(tree $e)"; fi; done; }
trust() { for f in /etc/origin/master/ca.crt /etc/etcd/ca.crt; do is_file "$f" || continue
  printf '%s %s\n' "$f" "$(sum "$f")"; i=1; n=$(grep -c 'BEGIN CERTIFICATE' "$f")
  while [ $i -le "$n" ] && [ $i -le 50 ]; do pem "$f" $i; printf '%s %s\n' "$f" "$p"; i=$((i + 1)); done; done; }`;

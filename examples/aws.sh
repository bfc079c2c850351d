#!/usr/bin/env bash
# aws.sh set|verify: a target group holds exactly the servers of OPENSHIFT_MASTERS_POOL.
# The targets must be IP addresses. It needs bash, jq and the AWS CLI, with the permissions
# elasticloadbalancing:DescribeTargetHealth, RegisterTargets and DeregisterTargets.
#
#   AWS_TARGET_GROUP_ARN, AWS_REGION   The target group and its region.
#   AWS_WAIT                           The seconds that set and verify wait. Defaults to 420, because AWS drains a
#                                      target for 300 seconds.
#
# For addresses outside the load balancer's VPC, add ",AvailabilityZone=all" in as_targets. A target in the state
# "unused" fails the check: no listener uses the group, or the master's availability zone is not enabled.
set -euo pipefail
export LC_ALL=C AWS_PAGER=""

fail() { echo "$0: $*" >&2 && exit 1; }
group=${AWS_TARGET_GROUP_ARN:?}

wanted=$(jq -r '.servers[]' <<<"${OPENSHIFT_MASTERS_POOL:?}" | sort -u)
[ -n "$wanted" ] || fail "OPENSHIFT_MASTERS_POOL lists no servers. This script never empties the target group."
! grep -Evq '^[0-9.]+:[0-9]+$' <<<"$wanted" || fail "This script supports only IPv4 addresses, but the servers are: $wanted"

# One line for each target: address:port and its health.
targets() {
  aws elbv2 describe-target-health --target-group-arn "$group" --output json |
    jq -r '.TargetHealthDescriptions[] | "\(.Target.Id):\(.Target.Port) \(.TargetHealth.State)"' | sort
}

# Of lines address:port, the words that the CLI wants.
as_targets() { sed -E 's/^(.*):([0-9]+)$/Id=\1,Port=\2/'; }

# Waits until the targets that $1 chooses from are exactly those that are wanted, all healthy.
wait_for() {
  local end=$((SECONDS + ${AWS_WAIT:-420})) seen
  while true; do
    seen=$(targets | { grep -E "$1" || true; })
    [ "$seen" != "$(sed 's/$/ healthy/' <<<"$wanted")" ] || return 0
    [ "$SECONDS" -lt "$end" ] || fail "Timed out waiting for the target group. Expected these targets, all healthy:"$'\n'"$wanted"$'\n'"Found:"$'\n'"$seen"
    sleep 5
  done
}

set_targets() {
  local before missing extra
  before=$(targets)
  missing=$(comm -23 <(echo "$wanted") <(awk '$2 != "draining" { print $1 }' <<<"$before") | as_targets)
  extra=$(comm -13 <(echo "$wanted") <(awk 'NF && $2 != "draining" { print $1 }' <<<"$before") | as_targets)
  # without quotes below: each target is a word of its own
  if [ -n "$missing" ]; then
    aws elbv2 register-targets --target-group-arn "$group" --targets $missing
  fi
  if [ -n "$extra" ]; then
    # nothing is taken away before what replaces it, and everything that stays, is healthy
    wait_for "^($(paste -sd '|' <<<"$wanted" | sed 's/\./\\./g')) "
    aws elbv2 deregister-targets --target-group-arn "$group" --targets $extra
  fi
}

case ${1:-} in
  set) set_targets ;;
  verify) wait_for '' ;; # what still drains counts as being there
  *) fail "usage: $0 set|verify" ;;
esac

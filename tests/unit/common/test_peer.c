/* SPDX-License-Identifier: Apache-2.0 */
/* test_peer.c - the owners of real sockets on loopback. */
#include <netinet/in.h>
#include <unistd.h>

#include <linux/netlink.h>

#include "common/net/address.h"
#include "common/net/peer.h"
#include "tests/unit/check.h"

struct pair {
    struct sockaddr_storage address;
    int                     listener, client, server;
};

static struct pair connect_pair(const char *host)
{
    struct pair  p;
    struct fault why;
    socklen_t    bytes = sizeof p.address;
    int          diag = socket(AF_NETLINK, SOCK_DGRAM, NETLINK_SOCK_DIAG);

    if (diag < 0) /* qemu-user lacks the protocol */
        skip();
    close(diag);
    assert_int_equal(address_read(host, 0, &p.address, &why), ERR_OK);
    p.listener = socket(p.address.ss_family, SOCK_STREAM, 0);
    p.client = socket(p.address.ss_family, SOCK_STREAM, 0);
    assert_int_equal(bind(p.listener, (struct sockaddr *)&p.address, bytes), 0);
    assert_int_equal(listen(p.listener, 1), 0);
    assert_int_equal(getsockname(p.listener, (struct sockaddr *)&p.address, &bytes), 0);
    assert_int_equal(connect(p.client, (struct sockaddr *)&p.address, bytes), 0);
    p.server = accept(p.listener, nullptr, nullptr);
    return p;
}

static void peer__is_known_while_it_has_the_socket_open(void **)
{
    struct pair p = connect_pair("127.0.0.1");
    uid_t       uid = (uid_t)-1;

    assert_true(peer_uid(p.server, &uid) && uid == geteuid());
    shutdown(p.client, SHUT_WR);
    assert_true(peer_uid(p.server, &uid) && uid == geteuid());
    close(p.client);
    assert_false(peer_uid(p.server, &uid));
    close(p.server);
    close(p.listener);
}

static void listener__is_known_until_it_closes(void **)
{
    struct pair p = connect_pair("127.0.0.1");
    uid_t       uid = (uid_t)-1;

    assert_true(listener_uid((struct sockaddr *)&p.address, &uid) && uid == geteuid());
    close(p.listener);
    assert_false(listener_uid((struct sockaddr *)&p.address, &uid));
    close(p.client);
    close(p.server);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(peer__is_known_while_it_has_the_socket_open),
                                       cmocka_unit_test(listener__is_known_until_it_closes)};

    return cmocka_run_group_tests_name("peer", tests, nullptr, nullptr);
}

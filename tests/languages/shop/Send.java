package shop;

import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.NotificationsApi;
import org.openapitools.client.model.Content;
import org.openapitools.client.model.NewNotification;
import org.openapitools.client.model.Receipt;
import org.openapitools.client.model.Recipient;

final class Send {
  private Send() {}

  /** Sends one notification with the generated Java client, and prints its id. */
  static void main() throws ApiException {
    var client = new ApiClient();
    client.updateBaseUri(System.getenv("BELFRY_SERVER"));
    client.setRequestInterceptor(
        request -> request.header("Authorization", "Bearer " + System.getenv("BELFRY_API_KEY")));

    var notification = new NewNotification()
        .propertyClass("receipt")
        .reference("order-42")
        .to(new Recipient().email("ada@example.com"))
        .content(new Content().subject("Order 42 has shipped").text("It is on its way."));
    var taken = new NotificationsApi(client).send("order-42/shipped", notification, null);
    // Of a late duplicate, the server remembers only the id and the state.
    var isReceipt = taken.getActualInstance() instanceof Receipt;
    IO.println(isReceipt ? taken.getReceipt().getId() : taken.getRemembered().getId());
  }
}
